export const ACCESS_PAGES = { access: () => "" };
