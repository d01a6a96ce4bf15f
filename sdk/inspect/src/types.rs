//! Parses fingerprints, as the SDK's `Fingerprint` and its derive macro write them.

/// Maximum nesting of a type.
const DEPTH_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Type {
    pub name: String,
    pub form: Form,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Form {
    /// A type of the SDK, with its parameters.
    Generic(Vec<Type>),
    Struct(Vec<Field>),
    /// Each variant is a struct.
    Enum(Vec<Type>),
    /// The enclosing type of this name.
    Recursive,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Field {
    /// Empty in a tuple struct.
    pub name: String,
    /// Whether older values end before this field.
    pub is_added: bool,
    pub of: Type,
}

impl Type {
    pub fn parse(fingerprint: &str) -> Option<Self> {
        let mut parser = Parser(fingerprint);
        parser.any(0).filter(|_| parser.0.is_empty())
    }

    pub fn generic(name: &str, parameters: impl Into<Vec<Self>>) -> Self {
        Self { name: name.to_owned(), form: Form::Generic(parameters.into()) }
    }

    pub fn with_fields<const N: usize>(fields: [(&str, Self); N]) -> Self {
        let fields = fields.map(|(name, of)| Field { name: name.to_owned(), is_added: false, of });
        Self { name: String::new(), form: Form::Struct(fields.into()) }
    }

    /// Returns the name and the parameters of a type of the SDK.
    pub fn parameters(&self) -> Option<(&str, &[Self])> {
        if let Form::Generic(parameters) = &self.form { Some((&self.name, parameters)) } else { None }
    }

    /// Spells out the types in which the SDK keeps windows.
    fn spelled_out(self) -> Self {
        let time = || Self::generic("i64", []);
        let list = |of| Self::generic("list", [of]);
        let optional = |of: &Self| Self::generic("option", [of.clone()]);
        match self.parameters() {
            Some(("time-window", [])) => Self::with_fields([("start", time()), ("end", time())]),
            Some(("global-window", [])) => Self::generic("unit", []),
            Some(("panes", [contents])) => {
                let pane = Self::with_fields([("start", time()), ("contents", optional(contents))]);
                Self::with_fields([("firedUntil", time()), ("panes", list(pane))])
            }
            Some(("window-entry", [window, contents, trigger])) => Self::with_fields([
                ("window", window.clone()),
                ("contents", optional(contents)),
                ("trigger", trigger.clone()),
                (
                    "timers",
                    list(Self::with_fields([("isEventTime", Self::generic("bool", [])), ("timestamp", time())])),
                ),
            ]),
            _ => self,
        }
    }
}

/// The text that is left.
struct Parser<'a>(&'a str);

impl<'a> Parser<'a> {
    fn skip(&mut self, sign: char) -> bool {
        self.0.strip_prefix(sign).map(|rest| self.0 = rest).is_some()
    }

    fn name(&mut self) -> &'a str {
        let (name, rest) = self.0.split_at(self.0.find(|sign| "<>(){}[]^,|:".contains(sign)).unwrap_or(self.0.len()));
        self.0 = rest;
        name.trim_start_matches("r#")
    }

    fn list<T>(&mut self, separator: char, end: char, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while !self.skip(end) {
            if !items.is_empty() && !self.skip(separator) {
                return None;
            }
            items.push(item(self)?);
        }
        Some(items)
    }

    fn any(&mut self, depth: usize) -> Option<Type> {
        let name = Some(self.name()).filter(|name| !name.is_empty() && depth < DEPTH_MAX)?.to_owned();
        let inner = |parser: &mut Self| parser.any(depth + 1);
        let form = match ['<', '(', '{', '[', '^'].into_iter().find(|sign| self.skip(*sign)) {
            Some('<') => Form::Generic(self.list(',', '>', inner)?),
            Some('(') => Form::Generic(self.list(',', ')', inner)?),
            Some('{') => Form::Struct(self.list(',', '}', |parser| parser.field(depth + 1))?),
            Some('[') => Form::Enum(self.list('|', ']', inner)?),
            Some(_) => Form::Recursive,
            None => Form::Generic(Vec::new()),
        };
        Some(Type { name, form }.spelled_out())
    }

    fn field(&mut self, depth: usize) -> Option<Field> {
        let is_added = self.skip('+');
        let start = self.0;
        let mut name = self.name();
        if !self.skip(':') {
            self.0 = start;
            name = "";
        }
        Some(Field { name: name.to_owned(), is_added, of: self.any(depth)? })
    }
}
