//! Tests of the public interface. They share one binary, because every additional test binary adds link time.

mod damage;
mod model;
mod rolling;
mod shortage;
