//! Inventory reports.
