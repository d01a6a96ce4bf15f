//! The events of an auction house. Events are moved more often than read, so they are kept small: texts refer to shared
//! pools, like string references in other engines, and rare, large data is stored separately.

use millrace::prelude::*;

/// A person who sells or bids.
#[derive(Clone, Debug, PartialEq, Data)]
pub struct Person {
    pub id: i64,
    pub name: Text,
    pub email: Text,
    pub credit_card: Text,
    pub city: Text,
    pub state: Text,
    /// Event time, in milliseconds since 1970.
    pub time: i64,
    pub extra: Text,
}

/// An auction that was opened.
#[derive(Clone, Debug, PartialEq, Data)]
pub struct Auction {
    pub id: i64,
    pub item: Text,
    pub description: Text,
    /// In cents, like all prices.
    pub initial_bid: i64,
    pub reserve: i64,
    /// Event time, in milliseconds since 1970.
    pub time: i64,
    /// End of the auction, in milliseconds since 1970.
    pub expires: i64,
    pub seller: i64,
    pub category: i64,
    pub extra: Text,
}

/// A bid in an auction.
#[derive(Clone, Debug, PartialEq, Data)]
pub struct Bid {
    pub auction: i64,
    pub bidder: i64,
    /// In cents.
    pub price: i64,
    pub channel: Text,
    pub url: Text,
    /// Event time, in milliseconds since 1970.
    pub time: i64,
    pub extra: Text,
}

/// A new person, auction or bid.
#[derive(Clone, Debug, PartialEq, Data)]
pub enum Event {
    Person(Box<Person>),
    Auction(Box<Auction>),
    Bid(Bid),
}

impl Event {
    /// Event time, in milliseconds since 1970.
    pub fn time(&self) -> i64 {
        match self {
            Self::Person(person) => person.time,
            Self::Auction(auction) => auction.time,
            Self::Bid(bid) => bid.time,
        }
    }
}

/// The columns of a bid.
type BidRow = (i64, i64, i64, Text, Text, i64, Text);

impl Bid {
    /// Formats the bid as a row.
    pub fn row(&self) -> BidRow {
        let channel = self.channel.clone();
        let url = self.url.clone();
        let extra = self.extra.clone();
        (self.auction, self.bidder, self.price, channel, url, self.time, extra)
    }

    /// Parses a bid from a row. Its text fields must not contain commas.
    pub fn from_row(row: &str) -> Result<Self> {
        let wrong = || Error::msg(format_args!("no bid: {row}"));
        let fields: Vec<&str> = row.split(',').collect();
        let &[auction, bidder, price, channel, url, time, extra] = fields.as_slice() else { return Err(wrong()) };
        let number = |text: &str| text.parse::<i64>().map_err(|_| wrong());
        Ok(Self {
            auction: number(auction)?,
            bidder: number(bidder)?,
            price: number(price)?,
            channel: channel.into(),
            url: url.into(),
            time: number(time)?,
            extra: extra.into(),
        })
    }
}
