//! Puts lists, maps and structs together from their columns. They become JSON text, so paths work as in a JSON file.

use super::column::Column;
use super::schema::{Field, Meaning};
use crate::error::{Result, SelectError};
use crate::limits::RECORD_BYTES_MAX;
use crate::value::{Value, json};

/// Reads the value of `field` in the next row. `columns` are the leaves of the field.
pub(super) fn read(field: &Field<'_>, columns: &mut [Column<'_>]) -> Result<Value<'static>> {
    if field.children.is_empty() && !field.is_repeated {
        return columns[0].take();
    }
    let mut assembly = Assembly { columns, first_leaf: field.leaves.start, json: Vec::new() };
    assembly.field(field)?;
    let json = String::from_utf8(assembly.json).expect("JSON is written as UTF-8");
    Ok(if json == "null" { Value::Null } else { Value::Json(json.into()) })
}

struct Assembly<'a, 'c> {
    columns: &'a mut [Column<'c>],
    first_leaf: usize,
    json: Vec<u8>,
}

impl<'c> Assembly<'_, 'c> {
    fn field(&mut self, field: &Field<'_>) -> Result<()> {
        if field.is_repeated {
            self.repeat(field, *b"[]", &|assembly| assembly.content(field))
        } else if self.skip_if_absent(field)? {
            self.json.extend_from_slice(b"null");
            Ok(())
        } else {
            self.content(field)
        }
    }

    /// Writes one occurrence of a field that is present.
    fn content(&mut self, field: &Field<'_>) -> Result<()> {
        match (field.meaning, &field.children[..]) {
            (_, []) => {
                let value = self.column(field.leaves.start).take()?;
                json::write(&mut self.json, &value);
                Ok(())
            }
            (Meaning::List | Meaning::Map, [entry]) if entry.is_repeated => self.collection(field.meaning, entry),
            (_, members) => {
                for (index, member) in members.iter().enumerate() {
                    self.sign(if index == 0 { b'{' } else { b',' })?;
                    json::write_key(&mut self.json, member.name);
                    self.field(member)?;
                }
                self.sign(b'}')
            }
        }
    }

    fn collection(&mut self, meaning: Meaning, entry: &Field<'_>) -> Result<()> {
        // In the lists of old writers, the repeated group is the element itself, and has one of these names.
        let is_wrapper = entry.name != "array" && !entry.name.ends_with("_tuple");
        match &entry.children[..] {
            [key, value] if meaning == Meaning::Map && key.children.is_empty() => {
                self.repeat(entry, *b"{}", &|assembly| {
                    let key = assembly.column(key.leaves.start).take()?.into_text();
                    json::write_key(&mut assembly.json, &key.unwrap_or_default());
                    assembly.field(value)
                })
            }
            [element] if is_wrapper => self.repeat(entry, *b"[]", &|assembly| assembly.field(element)),
            _ => self.field(entry),
        }
    }

    fn repeat(&mut self, field: &Field<'_>, brackets: [u8; 2], write: &dyn Fn(&mut Self) -> Result<()>) -> Result<()> {
        self.sign(brackets[0])?;
        if !self.skip_if_absent(field)? {
            write(self)?;
            while self.column(field.leaves.start).peek()?.is_some_and(|next| next.repetition == field.levels.repetition)
            {
                self.sign(b',')?;
                write(self)?;
            }
        }
        self.sign(brackets[1])
    }

    /// Returns whether the field is NULL or empty. Each of its leaves then has one entry, which is skipped.
    fn skip_if_absent(&mut self, field: &Field<'_>) -> Result<bool> {
        let next = self.column(field.leaves.start).peek()?;
        let is_absent = next.is_none_or(|next| next.definition < field.levels.definition);
        if is_absent {
            field.leaves.clone().try_for_each(|leaf| self.column(leaf).take().map(drop))?;
        }
        Ok(is_absent)
    }

    fn column(&mut self, leaf: usize) -> &mut Column<'c> {
        &mut self.columns[leaf - self.first_leaf]
    }

    /// Writes a bracket or a comma. One of them follows every value, so the size is checked here.
    fn sign(&mut self, sign: u8) -> Result<()> {
        self.json.push(sign);
        if self.json.len() > RECORD_BYTES_MAX { Err(SelectError::record_too_large()) } else { Ok(()) }
    }
}
