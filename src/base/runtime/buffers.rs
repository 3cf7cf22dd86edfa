//! Pooled buffers, aligned to 4 KiB, that can be turned into immutable `Bytes` ("frozen"). Payload bytes are copied
//! once, from the socket into a stripe. From there they are written to disk without another copy.
//!
//! # Invariants
//! The address of every buffer is a multiple of [`SECTOR_BYTES`]. The memory is always initialised, but a reused buffer
//! still contains old data. So the caller must overwrite every byte before it freezes that byte.
//!
//! # Limits
//! A pool keeps free buffers up to a total size that is given at its creation. Further buffers are deallocated.
//! Capacities are powers of two, from [`BUFFER_BYTES_MIN`] to [`BUFFER_BYTES_MAX`]. Larger buffers have the requested
//! size, rounded up to sectors, and are never kept. The pool does not limit the buffers in use: that is the task of
//! [`crate::permits`].
#![allow(unsafe_code, reason = "aligned memory has no safe allocator; all of it is in `Block`")]

use std::alloc::{Layout, alloc_zeroed, dealloc, handle_alloc_error};
use std::ptr::NonNull;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::disk::SECTOR_BYTES;
use crate::gauges;
use crate::limits::{BUFFER_BYTES_MAX, BUFFER_BYTES_MIN};

const CLASS_COUNT: usize = (BUFFER_BYTES_MAX / BUFFER_BYTES_MIN).trailing_zeros() as usize + 1;

/// Returns a plain vector of `len` zero bytes, neither pooled nor aligned. Use this instead of `vec![0; len]` for a
/// payload buffer that is about to be overwritten.
///
/// `vec![0; len]` asks the allocator for zeroed memory. For 16 KiB or more, jemalloc zeroes memory by giving its pages
/// back to the kernel, and the first write to each page then causes a page fault. That took two fifths of the processor
/// time of a download.
pub fn scratch(len: usize) -> Vec<u8> {
    // Without `black_box`, the compiler may merge these two steps into a request for zeroed memory.
    let mut bytes = std::hint::black_box(Vec::with_capacity(len));
    bytes.resize(len, 0);
    bytes
}

/// A bounded pool of free buffers. Cheap to clone; clones share the buffers.
#[derive(Clone)]
pub struct BufferPool(Arc<Shared>);

struct Shared {
    bytes_max: usize,
    free: Mutex<Free>,
}

#[derive(Default)]
struct Free {
    bytes: usize,
    /// Free blocks by size class. Class 0 holds the smallest.
    classes: [Vec<Block>; CLASS_COUNT],
}

/// Returns the size class for `capacity` bytes, or `None` if such buffers are too large to keep.
fn class_of(capacity: usize) -> Option<usize> {
    let rounded = capacity.max(BUFFER_BYTES_MIN).next_power_of_two();
    (rounded <= BUFFER_BYTES_MAX).then(|| (rounded / BUFFER_BYTES_MIN).trailing_zeros() as usize)
}

impl BufferPool {
    /// Creates a pool that keeps up to `bytes_max` bytes of free buffers.
    pub fn new(bytes_max: usize) -> Self {
        Self(Arc::new(Shared { bytes_max, free: Mutex::default() }))
    }

    /// Returns a buffer of at least `capacity` bytes.
    pub fn take(&self, capacity: usize) -> AlignedBuffer {
        let block = match class_of(capacity) {
            Some(class) => self.0.free.lock().take(class).unwrap_or_else(|| Block::new(BUFFER_BYTES_MIN << class)),
            None => Block::new(capacity.next_multiple_of(SECTOR_BYTES as usize)),
        };
        AlignedBuffer(Owned { block: Some(block), pool: Arc::clone(&self.0) })
    }

    /// Shows the free buffers in the metrics, as the limit `name`.
    pub(crate) fn register_gauges(&self, name: &'static str) {
        gauges::limit(name, self.0.bytes_max as u64, &self.0, |shared| shared.free.lock().bytes as u64);
    }

    /// Returns the total size of the free buffers.
    pub fn free_bytes(&self) -> usize {
        self.0.free.lock().bytes
    }
}

impl Free {
    fn take(&mut self, class: usize) -> Option<Block> {
        let block = self.classes[class].pop()?;
        self.bytes -= block.len;
        Some(block)
    }
}

impl Shared {
    fn give_back(&self, block: Block) {
        let Some(class) = class_of(block.len) else { return };
        let mut free = self.free.lock();
        if free.bytes + block.len <= self.bytes_max {
            free.bytes += block.len;
            free.classes[class].push(block);
        }
    }
}

/// A buffer to fill. It returns to its pool when it is dropped, or when the last `Bytes` frozen from it is dropped.
pub struct AlignedBuffer(Owned);

impl AlignedBuffer {
    pub fn capacity(&self) -> usize {
        self.0.block().len
    }

    /// Turns the first `len` bytes of the buffer into immutable `Bytes`, without a copy.
    ///
    /// # Panics
    /// Panics if `len` exceeds the capacity.
    pub fn freeze(self, len: usize) -> Bytes {
        Bytes::from_owner(self.0).slice(..len)
    }
}

impl AsRef<[u8]> for AlignedBuffer {
    fn as_ref(&self) -> &[u8] {
        self.0.as_ref()
    }
}

impl AsMut<[u8]> for AlignedBuffer {
    fn as_mut(&mut self) -> &mut [u8] {
        self.0.block.as_mut().expect("a block is there until the drop").bytes_mut()
    }
}

struct Owned {
    block: Option<Block>,
    pool: Arc<Shared>,
}

impl Owned {
    fn block(&self) -> &Block {
        self.block.as_ref().expect("a block is there until the drop")
    }
}

impl AsRef<[u8]> for Owned {
    fn as_ref(&self) -> &[u8] {
        self.block().bytes()
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        if let Some(block) = self.block.take() {
            self.pool.give_back(block);
        }
    }
}

/// Owned memory of `len` initialised bytes, aligned to a sector.
struct Block {
    start: NonNull<u8>,
    len: usize,
}

// SAFETY: a block exclusively owns its memory and has no thread-specific state.
unsafe impl Send for Block {}
// SAFETY: shared access only reads.
unsafe impl Sync for Block {}

impl Block {
    fn layout(len: usize) -> Layout {
        Layout::from_size_align(len, SECTOR_BYTES as usize).expect("a buffer is far smaller than the address space")
    }

    fn new(len: usize) -> Self {
        let layout = Self::layout(len.max(SECTOR_BYTES as usize));
        // SAFETY: the layout's size is not 0.
        let start = unsafe { alloc_zeroed(layout) };
        let Some(start) = NonNull::new(start) else { handle_alloc_error(layout) };
        Self { start, len: layout.size() }
    }

    fn bytes(&self) -> &[u8] {
        // SAFETY: `start` points to `len` bytes that were zeroed on allocation and are only ever written as bytes. The
        // borrow of `self` keeps them alive and prevents writes.
        unsafe { std::slice::from_raw_parts(self.start.as_ptr(), self.len) }
    }

    fn bytes_mut(&mut self) -> &mut [u8] {
        // SAFETY: as in `bytes`; the borrow of `self` is exclusive.
        unsafe { std::slice::from_raw_parts_mut(self.start.as_ptr(), self.len) }
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        // SAFETY: `start` came from `alloc_zeroed` with this layout and is freed once.
        unsafe { dealloc(self.start.as_ptr(), Self::layout(self.len)) }
    }
}

#[cfg(test)]
mod tests {
    use super::{BUFFER_BYTES_MAX, BUFFER_BYTES_MIN, BufferPool, SECTOR_BYTES};

    #[test]
    fn buffers_are_aligned_and_have_the_requested_capacity() {
        let pool = BufferPool::new(0);
        for capacity in [0, 1, BUFFER_BYTES_MIN, BUFFER_BYTES_MIN + 1, BUFFER_BYTES_MAX, BUFFER_BYTES_MAX + 1] {
            let buffer = pool.take(capacity);
            assert!(buffer.capacity() >= capacity);
            assert_eq!(buffer.as_ref().as_ptr() as usize % SECTOR_BYTES as usize, 0);
        }
    }

    #[test]
    fn frozen_bytes_keep_the_memory_until_the_last_clone_is_dropped() {
        let pool = BufferPool::new(1 << 20);
        let mut buffer = pool.take(100);
        buffer.as_mut()[..3].copy_from_slice(b"abc");
        let address = buffer.as_ref().as_ptr();
        let frozen = buffer.freeze(3);
        let part = frozen.slice(1..);
        drop(frozen);
        assert_eq!(pool.free_bytes(), 0);
        assert_eq!(part, "bc");
        drop(part);
        assert_eq!(pool.free_bytes(), BUFFER_BYTES_MIN);
        assert_eq!(pool.take(200).as_ref().as_ptr(), address, "the memory is used again");
    }

    #[test]
    fn a_pool_keeps_no_more_than_its_bound() {
        let pool = BufferPool::new(3 * BUFFER_BYTES_MIN);
        let buffers: Vec<_> = (0..5).map(|_| pool.take(1)).collect();
        drop(buffers);
        assert_eq!(pool.free_bytes(), 3 * BUFFER_BYTES_MIN);
        drop(pool.take(BUFFER_BYTES_MAX + 1));
        assert_eq!(pool.free_bytes(), 3 * BUFFER_BYTES_MIN);
    }

    #[test]
    #[should_panic(expected = "out of bounds")]
    fn freezing_more_than_the_capacity_panics() {
        let buffer = BufferPool::new(0).take(1);
        let capacity = buffer.capacity();
        buffer.freeze(capacity + 1);
    }
}
