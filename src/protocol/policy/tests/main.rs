//! Tests of the crate's public interface. They are compiled into one binary to save link time.

mod acls;
mod conditions;
mod decisions;
mod documents;
mod examples;
mod forecasts;
mod naive;
mod oss;
mod properties;
mod public_access;
mod services;
mod settings;
mod support;
