//! Simulated tests of collection and healing. They use a real metadata node and real fragment stores on simulated
//! disks, and inject faults into the calls to the stores.

mod audits;
mod background;
mod damage;
mod faults;
mod healing;
mod moves;
mod old_maps;
mod operator;
mod planted;
mod restores;
mod rounds;
mod silent_shard;
mod support;
