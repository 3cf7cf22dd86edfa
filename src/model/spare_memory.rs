//! Lets rare calls that need much memory take turns in a small process.
//!
//! No part of the memory budget covers the ZIP files and lifecycle previews of the console, or the keys that MinIO's
//! admin calls derive. A large process has room for them beside its parts, and only limits their number.

use cairn_runtime::Clock;
use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_s3::{S3Error, S3ErrorCode};

use crate::limits::SPARE_MEMORY_WAIT_MAX;

pub struct SpareMemory {
    clock: Clock,
    /// `None` in a large process.
    budget: Option<ByteBudget>,
}

/// Reserved memory, which is free again once this value is dropped.
#[derive(Default)]
#[must_use]
pub struct Reservation {
    permits: Vec<BytePermit>,
    bytes: u64,
}

impl SpareMemory {
    pub(crate) fn new(clock: Clock, bytes: Option<u64>) -> Self {
        Self { clock, budget: bytes.map(ByteBudget::new) }
    }

    /// Waits for `bytes`.
    ///
    /// # Errors
    /// `SlowDown` if other calls keep the memory for too long.
    pub async fn reserve(&self, bytes: u64) -> Result<Reservation, S3Error> {
        let mut reservation = Reservation::default();
        self.raise(&mut reservation, bytes).await?;
        Ok(reservation)
    }

    /// Waits until `reservation` holds at least `bytes`. Fails like [`SpareMemory::reserve`].
    pub async fn raise(&self, reservation: &mut Reservation, bytes: u64) -> Result<(), S3Error> {
        let Some(budget) = self.budget.as_ref().filter(|_| bytes > reservation.bytes) else { return Ok(()) };
        let permit = self.clock.within(SPARE_MEMORY_WAIT_MAX, budget.take(bytes - reservation.bytes)).await;
        reservation.permits.push(permit.map_err(|_| used_up())?);
        reservation.bytes = bytes;
        Ok(())
    }
}

fn used_up() -> S3Error {
    let message = "The server has little memory, and ZIP downloads or administrative calls are using it. Try again \
                   when they are done, or raise the setting `memory`.";
    S3Error::with_message(S3ErrorCode::SlowDown, message)
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;
    use cairn_types::MIB;

    use super::{S3ErrorCode, SpareMemory};

    #[test]
    fn only_a_small_process_refuses_a_call_while_a_grown_reservation_has_the_memory() {
        sim::run(1, |context| async move {
            let small = SpareMemory::new(context.clock.clone(), Some(72 * MIB));
            let mut zip = small.reserve(4 * MIB).await.unwrap();
            small.raise(&mut zip, 8 * MIB).await.unwrap();
            assert!(small.reserve(64 * MIB).await.is_ok());
            small.raise(&mut zip, 9 * MIB).await.unwrap();
            assert_eq!(small.reserve(64 * MIB).await.err().unwrap().code, S3ErrorCode::SlowDown);
            drop(zip);
            assert!(small.reserve(64 * MIB).await.is_ok());

            let large = SpareMemory::new(context.clock.clone(), None);
            let _all = large.reserve(u64::MAX).await.unwrap();
            assert!(large.reserve(u64::MAX).await.is_ok());
        });
    }
}
