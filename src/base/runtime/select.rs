//! Waits for the first of several futures. They are always polled in the order written; tokio's `select!` polls in
//! random order, which would make simulations irreproducible.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;

/// Result of [`select`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Either<A, B> {
    Left(A),
    Right(B),
}

/// Result of [`select3`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Either3<A, B, C> {
    First(A),
    Second(B),
    Third(C),
}

/// Waits for the first of two futures and drops the other. If both are ready, `left` wins. Only pass futures that are
/// safe to cancel, or `&mut` references to futures.
pub async fn select<A: Future, B: Future>(left: A, right: B) -> Either<A::Output, B::Output> {
    let (mut left, mut right) = (pin!(left), pin!(right));
    poll_fn(|context| {
        if let Poll::Ready(value) = left.as_mut().poll(context) {
            return Poll::Ready(Either::Left(value));
        }
        right.as_mut().poll(context).map(Either::Right)
    })
    .await
}

/// Like [`select`], for three futures.
pub async fn select3<A: Future, B: Future, C: Future>(
    first: A,
    second: B,
    third: C,
) -> Either3<A::Output, B::Output, C::Output> {
    let (mut first, mut second, mut third) = (pin!(first), pin!(second), pin!(third));
    poll_fn(|context| {
        if let Poll::Ready(value) = first.as_mut().poll(context) {
            return Poll::Ready(Either3::First(value));
        }
        if let Poll::Ready(value) = second.as_mut().poll(context) {
            return Poll::Ready(Either3::Second(value));
        }
        third.as_mut().poll(context).map(Either3::Third)
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::{Either, Either3, select, select3};

    #[tokio::test]
    async fn the_first_future_wins_a_tie() {
        for _ in 0..100 {
            assert_eq!(select(ready(1), ready(2)).await, Either::Left(1));
            assert_eq!(select3(pending::<()>(), ready(2), ready(3)).await, Either3::Second(2));
        }
    }

    #[tokio::test]
    async fn a_later_future_wins_if_the_earlier_ones_wait() {
        assert_eq!(select(pending::<()>(), ready(2)).await, Either::Right(2));
        assert_eq!(select3(pending::<()>(), pending::<()>(), ready(3)).await, Either3::Third(3));
    }
}
