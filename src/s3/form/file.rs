//! Finds the end of the file in a form.

use bytes::Bytes;

/// Finds the delimiter that ends the file. The delimiter is a line break followed by `--` and the form's boundary. It
/// is found even if it is split across several inputs.
///
/// If an input ends with a prefix of the delimiter, these bytes are held back until the next input shows whether they
/// belong to the file. The scanner stores only the number of held-back bytes, because they are equal to the first bytes
/// of the delimiter. After a partial match, the search needs no backtracking: the delimiter's only carriage return is
/// its first byte, so another delimiter cannot start inside the bytes that matched.
pub(super) struct FileScanner {
    delimiter: Bytes,
    /// Number of bytes that match the beginning of the delimiter and are held back.
    held: usize,
}

impl FileScanner {
    pub(super) fn new(delimiter: String) -> Self {
        debug_assert_eq!(delimiter.rfind('\r'), Some(0), "a delimiter has one carriage return, its first byte");
        Self { delimiter: Bytes::from(delimiter), held: 0 }
    }

    /// Appends the file's bytes in `input` to `out`, in at most two pieces. Returns the bytes after the delimiter once
    /// it is found.
    pub(super) fn push(&mut self, input: Bytes, out: &mut Vec<Bytes>) -> Option<Bytes> {
        // Number of held-back bytes that came from earlier calls rather than from `input`.
        let mut earlier = self.held;
        let mut at = 0;
        loop {
            let rest = input.get(at..).unwrap_or_default();
            if self.held == 0 {
                at += rest.iter().position(|byte| *byte == b'\r').unwrap_or(rest.len());
            }
            let rest = input.get(at..).unwrap_or_default();
            let wanted = self.delimiter.get(self.held..).unwrap_or_default();
            let same = wanted.iter().zip(rest).take_while(|(wanted, got)| wanted == got).count();
            self.held += same;
            at += same;
            let is_found = self.held == self.delimiter.len();
            if is_found || at == input.len() {
                let file = input.slice(..at - (self.held - earlier));
                if !file.is_empty() {
                    out.push(file);
                }
                return is_found.then(|| input.slice(at..));
            }
            // This was not the delimiter, so the held bytes belong to the file. The loop cannot get stuck: with `held`
            // at 0, the next iteration skips to a carriage return and consumes at least that byte.
            if earlier > 0 {
                out.push(self.delimiter.slice(..earlier));
            }
            (earlier, self.held) = (0, 0);
        }
    }
}
