// The pages of Migrations.

import { migrationsPage } from "./migrations.js";

export const MIGRATION_PAGES = { migrations: migrationsPage };
