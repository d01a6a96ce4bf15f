//! Errors, with their place in the text.

/// A byte of one of a script's files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    pub file: usize,
    pub offset: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    pub at: Position,
    pub message: String,
}

pub type Result<T> = std::result::Result<T, Error>;

impl Position {
    pub fn error(self, message: impl Into<String>) -> Error {
        Error { at: self, message: message.into() }
    }

    pub fn fail<T>(self, message: impl Into<String>) -> Result<T> {
        Err(self.error(message))
    }

    /// Gives a result's error this place.
    pub fn locate<T>(self, result: std::result::Result<T, String>) -> Result<T> {
        result.map_err(|message| self.error(message))
    }
}
