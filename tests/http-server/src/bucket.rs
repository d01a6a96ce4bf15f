//! A bucket in memory whose requests a test can disturb. It has S3's conditional writes, and checks no signature.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// A trickling response has this many pieces, with this pause before each.
const TRICKLED_PIECES: usize = 10;
const TRICKLE_PAUSE: Duration = Duration::from_millis(300);

const MODIFIED: &str = "last-modified: Sat, 01 Jan 2000 00:00:00 GMT";

/// What happens to a request instead of a prompt answer.
#[derive(Debug, Clone)]
pub enum Trouble {
    /// Gets no answer, and takes effect at [`Bucket::apply_stalled`].
    Stall,
    /// Takes effect, but the response stops before its last byte.
    StallInBody,
    /// Takes effect, and the response arrives slowly.
    Trickle,
    /// The connection is closed.
    Close,
    /// Gets this status and body. The status may be followed by lines of headers.
    Answer(String, String),
}

impl Trouble {
    pub fn error(status: u16, code: &str) -> Self {
        Self::Answer(format!("{status} Trouble"), format!("<Error><Code>{code}</Code></Error>"))
    }
}

#[derive(Debug, Clone)]
pub struct BucketRequest {
    /// The request line and the headers.
    pub head: String,
    /// The number of the connection on which it came.
    pub connection: usize,
    pub body: Vec<u8>,
}

impl BucketRequest {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    /// Returns whether the request has this method, and this text in its URL.
    pub fn is(&self, method: &str, in_url: &str) -> bool {
        self.head.split(' ').next() == Some(method) && self.url().contains(in_url)
    }

    fn url(&self) -> &str {
        self.head.split(' ').nth(1).unwrap_or_default()
    }

    fn key(&self) -> &str {
        self.url().split('?').next().unwrap_or_default().splitn(3, '/').nth(2).unwrap_or_default()
    }

    /// Decodes only slashes, so the keys of tests must be plain.
    fn parameter(&self, name: &str) -> Option<String> {
        let mut pairs = self.url().split_once('?')?.1.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        pairs.find(|(found, _)| *found == name).map(|(_, value)| value.replace("%2F", "/"))
    }
}

type Rule = Box<dyn FnMut(&BucketRequest) -> Option<Trouble> + Send>;

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Vec<u8>>,
    /// The parts of each upload, by its id.
    uploads: BTreeMap<String, BTreeMap<u32, Vec<u8>>>,
    requests: Vec<BucketRequest>,
    stalled: Vec<BucketRequest>,
    rule: Option<Rule>,
}

/// Serves path-style requests for a bucket of any name.
pub struct Bucket {
    pub origin: String,
    state: Arc<Mutex<State>>,
}

impl Bucket {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let bucket = Self { origin: format!("http://{}", listener.local_addr().unwrap()), state: Arc::default() };

        let state = Arc::clone(&bucket.state);
        tokio::spawn(async move {
            for connection in 0.. {
                let (stream, _) = listener.accept().await.unwrap();
                tokio::spawn(serve(BufReader::new(stream), connection, Arc::clone(&state)));
            }
        });
        bucket
    }

    /// Lets a function decide about each request from now on.
    pub fn disturb(&self, rule: impl FnMut(&BucketRequest) -> Option<Trouble> + Send + 'static) {
        self.state.lock().unwrap().rule = Some(Box::new(rule));
    }

    /// Disturbs the next request that has this method, and this text in its URL.
    pub fn disturb_once(&self, method: &'static str, in_url: &'static str, trouble: Trouble) {
        let mut trouble = Some(trouble);
        self.disturb(move |request| trouble.take_if(|_| request.is(method, in_url)));
    }

    /// Carries out the stalled requests, and returns their number.
    pub fn apply_stalled(&self) -> usize {
        let mut state = self.state.lock().unwrap();
        let stalled = std::mem::take(&mut state.stalled);
        for request in &stalled {
            state.apply(request);
        }
        stalled.len()
    }

    pub fn requests(&self) -> Vec<BucketRequest> {
        self.state.lock().unwrap().requests.clone()
    }

    pub fn objects(&self) -> BTreeMap<String, Vec<u8>> {
        self.state.lock().unwrap().objects.clone()
    }
}

async fn serve(mut stream: BufReader<TcpStream>, connection: usize, state: Arc<Mutex<State>>) -> std::io::Result<()> {
    loop {
        let mut request = BucketRequest { head: String::new(), connection, body: Vec::new() };
        while stream.read_line(&mut request.head).await? > 2 {}
        if request.head.is_empty() {
            return Ok(());
        }
        request.body = vec![0; request.header("content-length").map_or(0, |length| length.parse().unwrap())];
        stream.read_exact(&mut request.body).await?;

        let (trouble, response) = state.lock().unwrap().answer(request);
        match trouble {
            Some(Trouble::Close) => return Ok(()),
            Some(Trouble::StallInBody) => stream.write_all(&response[..response.len() - 1]).await?,
            Some(Trouble::Trickle) => {
                for piece in response.chunks(response.len().div_ceil(TRICKLED_PIECES)) {
                    tokio::time::sleep(TRICKLE_PAUSE).await;
                    stream.write_all(piece).await?;
                }
            }
            _ => stream.write_all(&response).await?,
        }
    }
}

fn xml(root: &str, content: &str) -> (String, Vec<u8>) {
    ("200 OK".to_owned(), format!("<{root}>{content}</{root}>").into())
}

fn refusal(status: u16, code: &str) -> (String, Vec<u8>) {
    (format!("{status} Refused"), xml("Error", &format!("<Code>{code}</Code>")).1)
}

impl State {
    /// Returns the trouble of a request, and its whole response.
    fn answer(&mut self, request: BucketRequest) -> (Option<Trouble>, Vec<u8>) {
        self.requests.push(request.clone());
        let trouble = self.rule.as_mut().and_then(|rule| rule(&request));
        let (status, body) = match &trouble {
            Some(Trouble::Stall) => {
                self.stalled.push(request);
                return (trouble, Vec::new());
            }
            Some(Trouble::Close) => return (trouble, Vec::new()),
            Some(Trouble::Answer(status, body)) => (status.clone(), body.clone().into_bytes()),
            _ => self.apply(&request),
        };

        let head = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n", body.len());
        let body = if request.is("HEAD", "") { &[] } else { &body[..] };
        (trouble, [head.as_bytes(), body].concat())
    }

    /// Returns the status with any headers, and the body.
    fn apply(&mut self, request: &BucketRequest) -> (String, Vec<u8>) {
        let done = ("200 OK\r\netag: \"1\"".to_owned(), Vec::new());
        if request.parameter("list-type").is_some() {
            return self.list(&request.parameter("prefix").unwrap_or_default());
        }
        if request.parameter("delete").is_some() {
            let body = String::from_utf8_lossy(&request.body);
            let keys: Vec<_> = body.split("<Key>").filter_map(|rest| Some(rest.split_once("</Key>")?.0)).collect();
            self.objects.retain(|key, _| !keys.contains(&key.as_str()));
            let deleted: String = keys.iter().map(|key| format!("<Deleted><Key>{key}</Key></Deleted>")).collect();
            return xml("DeleteResult", &deleted);
        }
        if request.parameter("uploads").is_some() {
            let id = self.requests.len().to_string();
            self.uploads.insert(id.clone(), BTreeMap::new());
            return xml("InitiateMultipartUploadResult", &format!("<UploadId>{id}</UploadId>"));
        }
        if request.header("if-none-match").is_some() && self.objects.contains_key(request.key()) {
            return refusal(412, "PreconditionFailed");
        }

        if let Some(id) = request.parameter("uploadId") {
            let Some(mut parts) = self.uploads.remove(&id) else { return refusal(404, "NoSuchUpload") };
            if request.is("POST", "") {
                self.objects.insert(request.key().to_owned(), parts.into_values().flatten().collect());
                return xml("CompleteMultipartUploadResult", "<ETag>1</ETag>");
            }
            if let Some(number) = request.parameter("partNumber") {
                parts.insert(number.parse().unwrap(), request.body.clone());
                self.uploads.insert(id, parts);
            }
        } else if request.is("PUT", "") {
            self.objects.insert(request.key().to_owned(), request.body.clone());
        } else if request.is("DELETE", "") {
            self.objects.remove(request.key());
        } else {
            return self.read(request);
        }
        done
    }

    fn list(&self, prefix: &str) -> (String, Vec<u8>) {
        let mut entries = String::new();
        for (key, content) in self.objects.iter().filter(|(key, _)| key.starts_with(prefix)) {
            let about = "<ETag>\"1\"</ETag><LastModified>2000-01-01T00:00:00Z</LastModified>";
            entries += &format!("<Contents><Key>{key}</Key><Size>{}</Size>{about}</Contents>", content.len());
        }
        xml("ListBucketResult", &entries)
    }

    fn read(&self, request: &BucketRequest) -> (String, Vec<u8>) {
        let Some(content) = self.objects.get(request.key()) else { return refusal(404, "NoSuchKey") };
        let about = format!("etag: \"1\"\r\n{MODIFIED}");
        let Some((first, last)) = request.header("range").and_then(|range| range["bytes=".len()..].split_once('-'))
        else {
            return (format!("200 OK\r\n{about}"), content.clone());
        };

        let first: usize = first.parse().unwrap();
        let last = last.parse::<usize>().unwrap().min(content.len() - 1);
        let range = format!("content-range: bytes {first}-{last}/{}", content.len());
        (format!("206 Partial Content\r\n{about}\r\n{range}"), content[first..=last].to_vec())
    }
}
