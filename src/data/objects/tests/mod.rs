//! Tests of the data path in simulation: a real metadata node and real fragment stores on simulated disks, with faults
//! between them.

mod appends;
mod arrivals;
mod cached;
mod copies;
mod drains;
mod encrypted;
mod keys;
mod losses;
mod marks;
mod moves;
mod pauses;
mod placement;
mod planted;
mod pressure;
mod races;
mod reencodes;
mod renames;
mod sizes;
mod slow_disks;
mod support;
mod transitions;
mod updates;
mod uploads;
