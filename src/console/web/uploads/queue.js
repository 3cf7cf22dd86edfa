export const uploads = new EventTarget();
