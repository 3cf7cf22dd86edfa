// The pages of Activity.

import { overviewPage } from "./overview.js";
import { tracePage } from "./trace.js";

export const ACTIVITY_PAGES = { activity: overviewPage, "activity-trace": tracePage };
