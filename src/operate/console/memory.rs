//! Bounds the memory of ZIP files and lifecycle previews in a small process. A large process has room for them beside
//! the parts of its budget, and only limits their number.
//!
//! # Invariants
//! No call waits for this memory. Reservations grow, so two calls that waited could each hold what the other needs.

use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_s3::{S3Error, S3ErrorCode};

use crate::limits::RESERVATION_STEP_BYTES;

/// Holds `None` in a large process.
pub(crate) struct Memory(Option<Bounded>);

struct Bounded {
    budget: ByteBudget,
    capacity: u64,
}

/// Reserved memory, which is free again once this value is dropped.
#[derive(Default)]
pub(crate) struct Reservation {
    permits: Vec<BytePermit>,
    bytes: u64,
}

impl Memory {
    pub(crate) fn new(capacity: Option<u64>) -> Self {
        Self(capacity.map(|capacity| Bounded { budget: ByteBudget::new(capacity).shown_as("console_bytes"), capacity }))
    }

    /// Makes `reservation` hold at least `bytes`.
    ///
    /// # Errors
    /// `SlowDown` if other calls have the memory, and `InvalidRequest` if the call needs more than there is.
    pub(crate) fn raise(&self, reservation: &mut Reservation, bytes: usize) -> Result<(), S3Error> {
        let Some(Bounded { budget, capacity }) = &self.0 else { return Ok(()) };
        if bytes as u64 > *capacity {
            let message = "The server has too little memory for so many objects at once. Choose fewer objects, or \
                           raise the setting `memory`.";
            return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
        }
        let wanted = (bytes as u64).next_multiple_of(RESERVATION_STEP_BYTES).min(*capacity);
        if wanted > reservation.bytes {
            reservation.permits.push(budget.try_take(wanted - reservation.bytes).ok_or_else(used_up)?);
            reservation.bytes = wanted;
        }
        Ok(())
    }
}

fn used_up() -> S3Error {
    let message = "The server has little memory, and other ZIP downloads or lifecycle previews are using it. Try again \
                   when they are done, or raise the setting `memory`.";
    S3Error::with_message(S3ErrorCode::SlowDown, message)
}

#[cfg(test)]
mod tests {
    use super::{Memory, Reservation, S3ErrorCode};

    const MIB: usize = 1 << 20;

    #[test]
    fn a_refused_call_does_not_keep_a_reservation_from_growing() {
        let memory = Memory::new(Some(32 << 20));
        let mut first = Reservation::default();
        let mut second = Reservation::default();
        memory.raise(&mut first, 9 * MIB).unwrap();
        assert_eq!(memory.raise(&mut second, 24 * MIB).unwrap_err().code, S3ErrorCode::SlowDown);
        memory.raise(&mut first, 10 * MIB).unwrap();
        drop(first);
        memory.raise(&mut second, 24 * MIB).unwrap();
    }

    #[test]
    fn a_call_that_outgrows_the_memory_is_refused() {
        let memory = Memory::new(Some((32 << 20) + 1));
        let mut large = Reservation::default();
        for bytes in [1, 30 * MIB + 1, 32 * MIB + 1] {
            memory.raise(&mut large, bytes).unwrap();
        }
        assert_eq!(memory.raise(&mut large, 33 * MIB).unwrap_err().code, S3ErrorCode::InvalidRequest);
        assert!(memory.raise(&mut Reservation::default(), 1).is_err());
        assert!(Memory::new(None).raise(&mut Reservation::default(), usize::MAX).is_ok());
    }
}
