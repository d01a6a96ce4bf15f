//! Tests writes of small files to an S3 server that loses responses or reports conflicts.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread::JoinHandle;

use bytes::Bytes;
use millrace_storage::{CheckpointStoreError, S3Options, StorageAccess, StorageLocation};

/// How the server handles a put.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Put {
    Store,
    /// The server stores the file, and closes the connection in the middle of the response.
    StoreInSilence,
    /// The server closes the connection without storing anything.
    Drop,
    /// Another request for the name is under way.
    Conflict,
    /// The bucket has Object Lock.
    StoreWithChecksum,
    WrongRegion,
}

/// A mock server that holds one file and handles puts as scripted. It runs until `end` is called.
struct Server {
    address: String,
    thread: JoinHandle<usize>,
}

impl Server {
    fn start(content: Option<&'static [u8]>, puts: &[Put]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let mut puts = VecDeque::from(puts.to_vec());
        let mut file = content.map(<[u8]>::to_vec);
        let thread = std::thread::spawn(move || {
            while let Ok((connection, _)) = listener.accept() {
                if !serve(connection, &mut file, &mut puts) {
                    break;
                }
            }
            puts.len()
        });
        Self { address, thread }
    }

    /// Ends the server, and returns how many of the puts did not arrive.
    fn end(self) -> usize {
        TcpStream::connect(&self.address).unwrap().write_all(b"END / HTTP/1.1\r\n\r\n").unwrap();
        self.thread.join().unwrap()
    }
}

/// Answers one request; returns false if the server has to end.
fn serve(connection: TcpStream, file: &mut Option<Vec<u8>>, puts: &mut VecDeque<Put>) -> bool {
    let mut reader = BufReader::new(connection.try_clone().unwrap());
    let mut head = Vec::new();
    let mut line = String::new();
    while reader.read_line(&mut line).is_ok_and(|bytes| bytes > 2) {
        head.push(std::mem::take(&mut line).to_ascii_lowercase());
    }
    let request = head.first().map_or("", String::as_str);
    if request.starts_with("end") {
        return false;
    }
    let length = head.iter().find_map(|line| line.strip_prefix("content-length:")?.trim().parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).unwrap();
    let (status, content) = if request.starts_with("put") {
        assert!(head.iter().any(|line| line.starts_with("if-none-match: *")), "{head:?}");
        // `object_store` itself retries requests that it considers unsent.
        let put = puts.pop_front().unwrap_or(Put::Store);
        let has_checksum =
            head.iter().any(|line| line.trim().eq_ignore_ascii_case("content-md5: mgNkuembtIDdJeHwKEyFVQ=="));
        let put = if put == Put::StoreWithChecksum && has_checksum { Put::Store } else { put };
        if file.is_none() && matches!(put, Put::Store | Put::StoreInSilence) {
            *file = Some(body);
        } else if file.is_some() {
            return answer(connection, "412 Precondition Failed", &[]);
        }
        match put {
            Put::Store => ("200 OK", Vec::new()),
            Put::StoreWithChecksum => ("400 Bad Request", Vec::new()),
            Put::WrongRegion => ("301 Moved Permanently\r\nx-amz-bucket-region: eu-west-1", Vec::new()),
            Put::Conflict => ("409 Conflict", Vec::new()),
            Put::StoreInSilence => {
                (&connection).write_all(b"HTTP/1.1 200 OK\r\ncontent-le").unwrap();
                return true;
            }
            Put::Drop => return true,
        }
    } else {
        file.clone().map_or(("404 Not Found", Vec::new()), |content| ("200 OK", content))
    };
    answer(connection, status, &content)
}

fn answer(mut connection: TcpStream, status: &str, content: &[u8]) -> bool {
    let about = "last-modified: Sat, 01 Jan 2000 00:00:00 GMT\r\netag: \"a\"\r\nconnection: close";
    let head = format!("HTTP/1.1 {status}\r\n{about}\r\ncontent-length: {}\r\n\r\n", content.len());
    connection.write_all(&[head.as_bytes(), content].concat()).unwrap();
    true
}

/// Writes a file to a server that follows the script `puts`. Returns the result, and how many puts did not arrive.
async fn write(there: Option<&'static [u8]>, puts: &[Put]) -> (Result<(), CheckpointStoreError>, usize) {
    let server = Server::start(there, puts);
    let scratch = tempfile::tempdir().unwrap();
    let options = S3Options {
        endpoint: Some(format!("http://{}", server.address)),
        access_key: Some("id".to_owned()),
        secret_key: Some("key".to_owned()),
        path_style: true,
        ..S3Options::default()
    };
    let access = StorageAccess::new(options, scratch.path().to_owned());
    let store = access.create(&StorageLocation::parse("s3://bucket/job").unwrap()).unwrap();
    let written = store.write("shared/a-0-0-1", [Bytes::from_static(b"content")]).await;
    drop((store, access));
    let left = tokio::task::spawn_blocking(move || server.end()).await.unwrap();
    (written.map(|_| ()), left)
}

#[tokio::test]
async fn whether_a_write_took_effect_is_looked_at() {
    for puts in [
        &[Put::Store][..],
        &[Put::StoreInSilence],
        &[Put::Drop, Put::Store],
        &[Put::Conflict, Put::Conflict, Put::Store],
        &[Put::Conflict, Put::Drop, Put::StoreInSilence],
    ] {
        let (written, left) = write(None, puts).await;
        assert!(written.is_ok() && left == 0, "{puts:?}: {written:?}");
    }
    let (taken, _) = write(Some(b"other"), &[Put::Store]).await;
    assert!(matches!(taken, Err(CheckpointStoreError::Taken { .. })), "{taken:?}");
    let (same, _) = write(Some(b"content"), &[Put::Store]).await;
    assert!(same.is_ok(), "{same:?}");
    let (busy, _) = write(None, &[Put::Conflict; 5]).await;
    assert!(matches!(busy, Err(CheckpointStoreError::Write { .. })), "{busy:?}");
}

#[tokio::test]
async fn a_checksum_is_sent_once_the_bucket_asks_for_it() {
    let (written, left) = write(None, &[Put::StoreWithChecksum; 20]).await;
    assert!(written.is_ok() && left == 18, "{written:?}, {left}");
}

#[tokio::test]
async fn a_redirect_names_the_region_of_the_bucket() {
    let error = write(None, &[Put::WrongRegion; 20]).await.0.unwrap_err();
    assert!(error.to_string().contains("eu-west-1"), "{error}");
}
