//! The definition of a table, and `ALTER TABLE`.

use crate::ast::{Alteration, ColumnKind, ColumnPlace, Name, Statement, TableDefinition};
use crate::error::Result;
use crate::parser::Parser;
use crate::quoting::quoted_text;

/// The parts of a table that `LIKE` can leave out.
const PARTS: [&str; 8] =
    ["ALL", "CONSTRAINTS", "DISTRIBUTION", "GENERATED", "METADATA", "OPTIONS", "PARTITIONS", "WATERMARKS"];

impl Parser {
    pub fn alter_table(&mut self) -> Result<Statement> {
        let if_exists = self.eat("IF EXISTS");
        let name = self.object_name()?;
        let verb = self.expect_any(&["ADD", "MODIFY", "DROP", "RENAME", "SET", "RESET"])?;
        for words in ["PARTITION (", "IF EXISTS PARTITION", "IF NOT EXISTS PARTITION"] {
            self.refuse(words, "partitions are discovered from the table's directories")?;
        }
        let change = match verb {
            "ADD" | "MODIFY" if self.eat("DISTRIBUTION") => self.distribution().map(|()| Alteration::Distribution)?,
            "ADD" | "MODIFY" => self.altered_elements(&name, verb == "ADD")?,
            "DROP" if self.eat("DISTRIBUTION") => Alteration::Distribution,
            "DROP" if self.eat("WATERMARK") => Alteration::DropWatermark,
            "DROP" if self.eat("PRIMARY KEY") || self.clause("CONSTRAINT", Self::name)?.is_some() => {
                Alteration::DropPrimaryKey
            }
            "DROP" if self.sees("(") => Alteration::DropColumns(self.enclosed(Self::name)?),
            "DROP" => Alteration::DropColumns(vec![self.name()?]),
            "RENAME" if self.eat("TO") => Alteration::Rename(self.object_name()?),
            "RENAME" => {
                let old = self.name()?;
                self.expect("TO")?;
                Alteration::RenameColumn(old, self.name()?)
            }
            "SET" => Alteration::Set(self.options()?),
            _ => Alteration::Reset(self.enclosed(Self::string)?),
        };
        Ok(Statement::AlterTable { name, if_exists, change })
    }

    fn altered_elements(&mut self, table: &Name, are_new: bool) -> Result<Alteration> {
        let mut parts = TableDefinition::empty(table.clone());
        let mut places = Vec::new();
        let is_list = self.eat("(");
        loop {
            let known = parts.columns.len();
            self.table_element(&mut parts)?;
            if let Some((column, _)) = parts.columns.get(known) {
                let after = self.clause("AFTER", Self::name)?.map(ColumnPlace::After);
                let place = after.or_else(|| self.eat("FIRST").then_some(ColumnPlace::First));
                places.extend(place.map(|place| (column.clone(), place)));
            }
            if !is_list || self.expect_any(&[",", ")"])? == ")" {
                return Ok(Alteration::Elements { are_new, parts: parts.into(), places });
            }
        }
    }

    /// Reads how rows would be spread over buckets. No connector has any.
    fn distribution(&mut self) -> Result<()> {
        if self.eat("BY") {
            self.eat_any(&["HASH", "RANGE"]);
            self.enclosed(Self::name)?;
        }
        if self.clause("INTO", Self::count)?.is_some() {
            self.expect("BUCKETS")?;
        }
        Ok(())
    }

    pub fn table_definition(&mut self, name: Name) -> Result<TableDefinition> {
        let mut table = TableDefinition::empty(name);
        let mut has_more = self.eat("(");
        while has_more {
            self.table_element(&mut table)?;
            has_more = self.eat(",");
            if !has_more && !self.eat(")") {
                return self.expected("',' or ')'");
            }
        }
        table.comment = self.clause("COMMENT", Self::string)?.map(|comment| comment.text);
        self.clause("DISTRIBUTED", Self::distribution)?;
        table.partition_keys = self.clause("PARTITIONED BY", |parser| parser.enclosed(Self::name))?.unwrap_or_default();
        table.options = self.clause("WITH", Self::options)?.unwrap_or_default();
        table.like = self.clause("LIKE", |parser| Ok((parser.object_name()?, parser.excluded_parts()?)))?;
        Ok(table)
    }

    fn excluded_parts(&mut self) -> Result<Vec<&'static str>> {
        let mut excluded = Vec::new();
        if self.eat("(") {
            while !self.eat(")") {
                let verb = self.expect_any(&["INCLUDING", "EXCLUDING", "OVERWRITING"])?;
                let part = self.expect_any(&PARTS)?;
                let is_meant = |other: &&str| part == "ALL" || part == *other;
                excluded.retain(|other| !is_meant(other));
                excluded.extend(PARTS.into_iter().filter(|other| verb == "EXCLUDING" && is_meant(other)));
            }
        }
        Ok(excluded)
    }

    fn table_element(&mut self, table: &mut TableDefinition) -> Result<()> {
        if self.eat("WATERMARK FOR") {
            let column = self.name()?;
            if table.watermark.is_some() {
                return column.at.fail("a table can have only one WATERMARK; remove one of them");
            }
            self.expect("AS")?;
            let (value, text) = self.written(Self::expr)?;
            table.watermark = Some((column, value));
            table.watermark_text = text;
            return Ok(());
        }
        if self.primary_key(table, None)? {
            return Ok(());
        }
        let name = self.name()?;
        let (kind, mut text) = self.written(|parser| parser.column_kind(&name))?;
        if matches!(kind, ColumnKind::Stored { .. }) {
            self.primary_key(table, Some(&name))?;
        }
        if let Some(comment) = self.clause("COMMENT", Self::string)? {
            text.extend([" COMMENT ", &quoted_text(&comment.text)]);
        }
        table.column_texts.insert(name.text.clone(), text);
        table.columns.push((name, kind));
        Ok(())
    }

    fn column_kind(&mut self, name: &Name) -> Result<ColumnKind> {
        if self.eat("AS") {
            return self.expr().map(ColumnKind::Computed);
        }
        let required_parts = self.required_parts;
        let bare_decimals = self.bare_decimals;
        let ty = self.data_type()?;
        let has_bare_decimal = self.bare_decimals > bare_decimals;
        let has_required_parts = self.required_parts > required_parts;
        let is_required = self.eat_any(&["NOT NULL", "NULL"]) == Some("NOT NULL");
        let key = self.clause("METADATA", |parser| parser.clause("FROM", Self::string))?;
        let metadata = key.map(|key| key.unwrap_or_else(|| name.clone()).text);
        let is_virtual = metadata.is_some() && self.eat("VIRTUAL");
        Ok(ColumnKind::Stored { ty, is_required, has_required_parts, has_bare_decimal, metadata, is_virtual })
    }

    pub fn primary_key(&mut self, table: &mut TableDefinition, column: Option<&Name>) -> Result<bool> {
        let at = self.at();
        if self.clause("CONSTRAINT", Self::name)?.is_none() && !self.sees("PRIMARY KEY") {
            return Ok(false);
        }
        self.expect("PRIMARY KEY")?;
        if !table.primary_key.is_empty() {
            return at.fail(
                "a table can have only one primary key; for a composite key, write PRIMARY KEY (a, b) NOT ENFORCED",
            );
        }
        table.primary_key = column.map_or_else(|| self.enclosed(Self::name), |column| Ok(vec![column.clone()]))?;
        self.expect("NOT ENFORCED")?;
        Ok(true)
    }
}
