//! Parses the clauses of a query, and the paths that name its data.

use super::tokens::Tokens;
use super::{Column, Expression, Item, Name, Query, Step};
use crate::error::{Fault, Result};
use crate::limits::{NAMED_COLUMNS_MAX, NESTING_MAX};

const TABLE: &str = "S3Object";

pub(super) struct Parser<'a> {
    pub(super) tokens: Tokens<'a>,
    pub(super) query: Query,
    pub(super) depth: usize,
    /// True in the list after SELECT, except inside an aggregate.
    pub(super) allows_aggregate: bool,
    has_plain_column: bool,
    alias: String,
}

pub(crate) fn parse(text: &str) -> Result<Query> {
    let (tokens, query) = (Tokens::of(text)?, Query::default());
    Parser { tokens, query, depth: 0, allows_aggregate: true, has_plain_column: false, alias: TABLE.into() }.statement()
}

impl Parser<'_> {
    fn statement(mut self) -> Result<Query> {
        self.tokens.require("SELECT")?;
        // The list after SELECT uses the alias, so FROM is parsed first.
        let items_start = self.tokens.next;
        self.skip_past_from()?;
        self.source()?;
        let source_end = std::mem::replace(&mut self.tokens.next, items_start);
        self.items()?;
        self.tokens.require("FROM")?;
        self.tokens.next = source_end;
        self.allows_aggregate = false;
        if self.tokens.take("WHERE") {
            self.query.filter = Some(self.expression()?);
        }
        if self.tokens.take("LIMIT") {
            self.query.limit = Some(self.tokens.require_count()?);
        }
        self.tokens.take(";");
        if !self.tokens.peek(0).is_empty() {
            return Err(self.tokens.unexpected("the end of the query"));
        }
        Ok(self.query)
    }

    fn skip_past_from(&mut self) -> Result<()> {
        let mut depth = 0;
        let found = self.tokens.all.windows(2).position(|pair| {
            depth += i32::from(pair[0] == "(") - i32::from(pair[0] == ")");
            let is_name = pair[0] == "." || pair[0].eq_ignore_ascii_case("AS");
            depth <= 0 && !is_name && pair[1].eq_ignore_ascii_case("FROM")
        });
        let lacking = || Fault::Syntax.because("The query lacks FROM S3Object, or a closing parenthesis before it.");
        self.tokens.next = found.ok_or_else(lacking)? + 2;
        Ok(())
    }

    fn source(&mut self) -> Result<()> {
        self.tokens.require(TABLE)?;
        self.query.source = self.path()?;
        if let Some(name) = self.given_name()?.as_ref().or_else(|| last_name(&self.query.source)) {
            self.alias.clone_from(&name.text);
        }
        Ok(())
    }

    fn given_name(&mut self) -> Result<Option<Name>> {
        if self.tokens.take("AS") { self.tokens.require_name().map(Some) } else { Ok(self.tokens.take_name()) }
    }

    fn items(&mut self) -> Result<()> {
        let is_alias = self.tokens.peek(0).trim_matches('"').eq_ignore_ascii_case(&self.alias);
        if is_alias && self.tokens.peek(1) == "." && self.tokens.peek(2) == "*" {
            self.tokens.next += 2;
        }
        if self.tokens.take("*") {
            return Ok(());
        }
        while self.query.items.is_empty() || self.tokens.take(",") {
            let expression = self.expression()?;
            let name = self.given_name()?.map_or_else(|| self.default_name(&expression), |name| name.text);
            self.query.items.push(Item { name, expression });
        }
        if self.has_plain_column && !self.query.aggregates.is_empty() {
            return Err(Fault::Syntax.because("A query with an aggregate can select columns only inside aggregates."));
        }
        Ok(())
    }

    fn default_name(&self, expression: &Expression) -> String {
        let name = match expression {
            Expression::Column { slot, path } if path.is_empty() => Some(&self.query.columns[*slot].name),
            Expression::Column { path, .. } => last_name(path),
            _ => None,
        };
        name.map_or_else(|| format!("_{}", self.query.items.len() + 1), |name| name.text.clone())
    }

    /// Parses the rest of a path that begins with `name`.
    pub(super) fn column(&mut self, name: Name) -> Result<Expression> {
        let mut path = self.path()?;
        if path.iter().any(|step| matches!(step, Step::Members | Step::Elements)) {
            return Err(Fault::Syntax.because("A path can have a wildcard only after FROM."));
        }
        let mut column = Column { is_alias: name.matches(&self.alias) || name.matches(TABLE), name };
        if column.is_alias
            && let Some(Step::Member(name)) = path.first()
        {
            column = Column { name: name.clone(), is_alias: false };
            path.remove(0);
        }
        path.shrink_to_fit();
        self.has_plain_column |= self.allows_aggregate;
        let columns = &mut self.query.columns;
        let slot = columns.iter().position(|known| *known == column).unwrap_or(columns.len());
        if slot == NAMED_COLUMNS_MAX {
            return Err(Fault::Syntax.because(format!("The query names more than {NAMED_COLUMNS_MAX} columns.")));
        }
        if slot == columns.len() {
            columns.push(column);
        }
        Ok(Expression::Column { slot, path })
    }

    fn path(&mut self) -> Result<Vec<Step>> {
        let (tokens, mut path) = (&mut self.tokens, Vec::new());
        while path.len() <= NESTING_MAX {
            if tokens.take(".") {
                path.push(if tokens.take("*") { Step::Members } else { Step::Member(tokens.require_name()?) });
            } else if tokens.take("[") {
                path.push(match tokens.take_quoted("'") {
                    Some(text) => Step::Member(Name { text, is_quoted: true }),
                    None if tokens.take("*") => Step::Elements,
                    None => Step::Element(tokens.require_count()?),
                });
                tokens.require("]")?;
            } else {
                return Ok(path);
            }
        }
        Err(Fault::Syntax.because(format!("A path has more than {NESTING_MAX} steps.")))
    }
}

fn last_name(path: &[Step]) -> Option<&Name> {
    if let Some(Step::Member(name)) = path.last() { Some(name) } else { None }
}
