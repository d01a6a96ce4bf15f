//! The commands of a hosted cluster's customers and operators, through the real binary; and transfers of the client
//! with servers that refuse, break off or fall silent.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, ensure};
use millrace_client::{Client, ClientOptions, Token};
use millrace_tests::cluster::Cluster;
use millrace_tests::jobs::Jobs;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::{repository, rows, wait};
use millrace_types::Quota;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

const ADMIN: &str = "mrt_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
const KEY: &str = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";

/// A name with all that means something in a URL.
const AWKWARD: &str = "a b%20+#?&=ü日.txt";

/// More than the buffers of the client, the server and the sockets between them.
const LARGE_BYTES: u32 = 12 << 20;

/// Somebody with a token and a folder.
#[derive(Clone)]
struct User {
    folder: PathBuf,
    address: String,
    token: String,
}

impl User {
    fn with(&self, token: String) -> Self {
        Self { token, ..self.clone() }
    }

    /// Runs `millrace` with the words of `command`, and then `more` as they are.
    fn output(&self, command: &str, more: &[&str], input: &[u8]) -> Result<Output> {
        let mut child = Command::new(repository::millrace()?)
            .args(command.split(' ').chain(more.iter().copied()))
            .current_dir(&self.folder)
            .env("XDG_CONFIG_HOME", &self.folder)
            .env("MILLRACE_JOBMANAGER", &self.address)
            .env("MILLRACE_TOKEN", &self.token)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        child.stdin.take().context("no input")?.write_all(input)?;
        Ok(child.wait_with_output()?)
    }

    fn run_with(&self, command: &str, more: &[&str]) -> Result<String> {
        let output = self.output(command, more, b"")?;
        ensure!(output.status.success(), "{command} {more:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?.trim_end().to_owned())
    }

    fn run(&self, command: &str) -> Result<String> {
        self.run_with(command, &[])
    }

    fn json(&self, command: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.run_with(command, &["--json"])?)?)
    }

    fn prints(&self, command: &str, expected: &str) -> Result<()> {
        let text = self.run(command)?;
        ensure!(text.contains(expected), "{command}: {text}");
        Ok(())
    }

    fn fails(&self, command: &str, expected: &str) -> Result<()> {
        let output = self.output(command, &[], b"")?;
        let text = String::from_utf8_lossy(&output.stderr);
        ensure!(!output.status.success() && text.contains(expected), "{command}: {}: {text}", output.status);
        Ok(())
    }

    fn listed(&self, command: &str) -> Result<Vec<String>> {
        let list = self.json(command)?;
        let files = list["files"].as_array().context("no list")?;
        Ok(files.iter().filter_map(|file| file["path"].as_str().map(str::to_owned)).collect())
    }

    fn client(&self) -> Result<Client> {
        let options = ClientOptions { token: Some(Token::new(&self.token)), ..ClientOptions::default() };
        Ok(Client::new(&self.address, &options)?)
    }
}

#[tokio::test]
async fn customers_and_operators_need_only_the_command_line() -> Result<()> {
    let (data, home) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let (token, key) = (format!("security.authentication.admin-token={ADMIN}"), format!("security.secrets.key={KEY}"));
    let options = ["--slots", "2", "-D", "security.authentication.enabled=true", "-D", &token, "-D", &key];
    let cluster = Cluster::start(data.path(), &options)?;
    let admin = User { folder: home.path().to_owned(), address: cluster.address(), token: ADMIN.to_owned() };
    admin.run("tenant add acme")?;
    let acme = admin.with(admin.run("token create --tenant acme --role developer")?);
    copies_files(&acme)?;
    refuses_copies(&admin, &acme)?;
    keeps_secrets(&acme)?;
    runs_with_local_files(&acme)?;
    moves_a_savepoint(&acme).await?;
    limits_and_revokes_tokens(&acme).await?;
    let has_usage = async || Ok(acme.run("tenant usage")?.contains("\nwordcount ").then_some(()));
    wait::until("the usage to be saved", has_usage).await?;
    manages_a_tenant(&admin, &acme)
}

fn large() -> Vec<u8> {
    (0..LARGE_BYTES / 4).flat_map(u32::to_le_bytes).chain(*b"end").collect()
}

fn copies_files(acme: &User) -> Result<()> {
    let home = &acme.folder;
    fs::create_dir_all(home.join("in/sub #1"))?;
    let odd = format!("sub #1/{AWKWARD}");
    let files =
        [("empty", Vec::new()), ("large", large()), ("list.json", b"{}".to_vec()), (odd.as_str(), b"odd".to_vec())];
    for (name, bytes) in &files {
        fs::write(home.join("in").join(name), bytes)?;
    }
    fs::write(home.join("in/.env"), "private")?;
    acme.prints("files ls", "No files")?;
    acme.prints("files cp in files://data", "4 files")?;
    assert_eq!(acme.listed("files ls -ra")?, files.each_ref().map(|(name, _)| format!("data/{name}")));
    acme.prints("files ls files://data/", "data/sub #1/")?;
    assert_eq!(acme.listed("files ls data/large")?, ["data/large"]);
    // The first copy gets the target's name. The second finds a folder there, and goes into it.
    for copy in ["back", "back/data"] {
        assert_eq!(acme.json("files cp files://data back")?["bytes"], LARGE_BYTES + 8);
        for (name, bytes) in &files {
            assert!(fs::read(home.join(copy).join(name))? == *bytes, "{copy}/{name}");
        }
    }
    acme.run("files cp in/empty files://data")?;
    acme.run_with("files cp in/empty", &[&format!("in/{odd}"), "files://new/"])?;
    acme.run_with("files cp", &[&format!("files://new/{AWKWARD}"), "made/"])?;
    assert_eq!(fs::read(home.join("made").join(AWKWARD))?, b"odd");
    acme.run_with("files cp in/empty", &["files://new/\u{202e}txt"])?;
    acme.prints("files ls new", "new/\\u{202e}txt")?;
    acme.run_with("files rm", &[&format!("new/{AWKWARD}"), "files://new/\u{202e}txt"])?;
    assert_eq!(acme.listed("files ls new")?, ["new/empty"]);
    Ok(())
}

fn refuses_copies(admin: &User, acme: &User) -> Result<()> {
    acme.fails("files cp in back", "must begin with files://")?;
    acme.fails("files cp in/empty files://a/../../tokens", "`..`")?;
    acme.fails("files cp in/empty in/large files://one", "several sources")?;
    acme.fails("files cp in/empty back/empty files://", "two sources")?;
    acme.fails("files cp files://missing missing", "missing")?;
    assert!(!acme.folder.join("missing").exists());
    fs::create_dir_all(acme.folder.join("linked/data"))?;
    std::os::unix::fs::symlink(acme.folder.join("made"), acme.folder.join("linked/data/sub #1"))?;
    acme.fails("files cp files://data linked", "is a link")?;
    acme.fails("files rm -r files://", "root directory")?;
    acme.fails("files rm data", "-r deletes it")?;
    acme.run("files rm -r data new")?;
    admin.run("tenant quota acme file-bytes=1mb")?;
    acme.fails("files cp in/large files://", "file-bytes")?;
    admin.run("tenant quota acme file-bytes=none")?;
    assert_eq!(acme.listed("files ls -ra")?, [""; 0]);
    Ok(())
}

fn keeps_secrets(acme: &User) -> Result<()> {
    let set = acme.output("secret set kafka-password", &[], b"hunter2\n")?;
    assert!(set.status.success(), "{set:?}");
    acme.fails("secret set other", "empty")?;
    acme.fails("secret set other hunter2", "unexpected argument")?;
    let listed = acme.run("secret list")?;
    assert!(listed.contains("kafka-password") && !listed.contains("hunter2"), "{listed}");
    acme.fails("secret remove kafka-password?x", "")?;
    acme.run("secret remove kafka-password")?;
    assert_eq!(acme.json("secret list")?["secrets"], json!([]));
    Ok(())
}

/// A bundle without code ignores its arguments, so this needs a real application.
fn runs_with_local_files(acme: &User) -> Result<()> {
    fs::copy(repository::bundle("wordcount")?, acme.folder.join("wc.mrb"))?;
    fs::write(acme.folder.join("[b]*ök"), "to be or not to be\n")?;
    acme.fails("run wc.mrb --upload in -- --input in/large", "matches none")?;
    acme.fails("run wc.mrb -d --download out -- --output out", "cannot be used with")?;
    acme.run("run wc.mrb --upload [b]*ök --download out/counts -- --input [b]*ök --output=out/counts")?;
    assert_eq!(rows::sorted_rows(&acme.folder.join("out/counts"))?, ["be,2", "not,1", "or,1", "to,2"]);
    assert_eq!(acme.listed("files ls -ra")?, [""; 0]);
    // The target is a file, so the output cannot be fetched.
    acme.fails("run wc.mrb --upload [b]*ök --download in/empty -- --input [b]*ök --output in/empty", "remain in")?;
    assert_eq!(acme.listed("files ls -r runs")?.len(), 2);
    Ok(())
}

async fn moves_a_savepoint(acme: &User) -> Result<()> {
    let graph = "[graph.nodes.from]\nnative-source = { connector = \"datagen\", options = { rows-per-second = 10 } }\n\
                 [graph.nodes.to]\nnative-sink = { connector = \"file\", options = { path = \"files://numbers\" } }\n\n\
                 [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"raw\"\n";
    write_bundle(&acme.folder, graph)?;
    let jobs = Jobs { client: acme.client()? };
    let job = word(&acme.json("run -d native.mrb")?["jobid"])?;
    jobs.wait_running(&job).await?;
    acme.run(&format!("stop {job}"))?;
    let id = word(&acme.json("savepoints list")?["savepoints"][0]["id"])?;
    acme.prints("savepoints list", &id)?;
    acme.run(&format!("savepoints download {id} state.zip"))?;
    acme.run(&format!("savepoints remove {id}"))?;
    acme.prints("savepoints list", "No savepoints")?;
    acme.fails(&format!("savepoints download {id} state.zip"), "")?;
    acme.fails("savepoints upload in/list.json", "")?;
    let location = acme.run("savepoints upload state.zip")?;
    let job = word(&acme.json(&format!("run -d -s {location} native.mrb"))?["jobid"])?;
    jobs.wait_running(&job).await?;
    assert!(jobs.client.checkpoints(&job).await?.latest.restored.is_some());
    acme.run(&format!("cancel {job}")).map(drop)
}

fn word(value: &Value) -> Result<String> {
    Ok(value.as_str().with_context(|| format!("{value} is no text"))?.to_owned())
}

async fn limits_and_revokes_tokens(acme: &User) -> Result<()> {
    acme.fails("token create --role viewer --stream orders", "cannot be used with")?;
    for revoke in ["--cascade ", "--created-by token:"] {
        let made = acme.json("token create --role developer")?;
        let (id, maker) = (word(&made["id"])?, acme.with(word(&made["token"])?));
        let hook = acme.with(maker.run("token create --stream orders")?).client()?;
        let first = hook.append("orders", "a\n\nü\n".into()).await?.first;
        assert_eq!(acme.client()?.read_stream("orders", first).await?, ["a", "", "ü"]);
        let listed = acme.run("token list")?;
        let is_hook = |line: &str| line.contains("stream orders") && line.contains(&format!("by token:{id}"));
        assert!(listed.lines().any(is_hook), "{listed}");
        acme.run(&format!("token revoke {revoke}{id}"))?;
        assert!(hook.append("orders", "b".into()).await.is_err_and(|error| error.is_status(401)));
        assert_eq!(maker.run("files ls").is_ok(), revoke != "--cascade ");
    }
    Ok(())
}

fn manages_a_tenant(admin: &User, acme: &User) -> Result<()> {
    let help = admin.run("tenant quota --help")?;
    assert!(Quota::ALL.iter().all(|quota| help.contains(quota.name())), "{help}");
    let grants = "http=https://api.example kafka=*.k.example:9092";
    admin.run(&format!("tenant allow acme {grants}"))?;
    admin.prints("tenant list", "kafka=*.k.example:9092")?;
    // Only the cluster knows its connectors.
    admin.fails("tenant allow acme gopher=g.example:70", "\"gopher://g.example:70\" is not a valid endpoint")?;
    admin.fails("tenant allow acme http=kafka://k.example:9092", "write http=")?;
    admin.run(&format!("tenant forbid acme {grants}"))?;
    assert!(!admin.run("tenant list")?.contains("example"));
    acme.prints("tenant usage", "slot-seconds")?;
    acme.prints("tenant usage --days", "(other)")?;

    admin.run("tenant suspend acme")?;
    admin.prints("tenant list", "suspended")?;
    acme.fails("files ls", "suspended")?;
    admin.prints("tenant resume acme --jobs", "no named jobs")?;
    acme.prints("files ls", "runs/")?;
    assert_eq!(admin.json("tenant purge acme")?, json!({ "tenant": "acme" }));
    admin.prints("tenant list", "forget-usage")?;
    admin.run("tenant forget-usage acme")?;
    assert!(!admin.run("tenant list")?.contains("acme"));

    admin.run("tenant add acme jobs=3")?;
    admin.prints("tenant show acme", "jobs=3")?;
    admin.prints("files ls --tenant acme", "No files")?;
    admin.run("files cp --tenant acme in/empty files://")?;
    admin.prints("tenant remove acme", "millrace tenant purge acme")?;
    admin.prints("tenant list", "its data remains")
}

/// What a scripted server does with a request.
#[derive(Clone, Copy)]
enum Reply {
    /// Sends this without reading the body, and closes the connection.
    Early(&'static str),
    /// Reads a body of this length, sends the text, and closes the connection.
    After(usize, &'static str),
    /// Sends this, and then nothing.
    Stall(&'static str),
}

/// Runs `requests` against a server that gives these replies in turn, and then repeats the last. Returns the heads of
/// the requests, too.
async fn scripted<T>(replies: &[Reply], requests: impl AsyncFnOnce(Client) -> T) -> Result<(T, Vec<String>)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut options = ClientOptions::default();
    if matches!(replies, [Reply::Stall(_)]) {
        options.request_timeout_ms = 200;
    }
    let client = Client::new(&listener.local_addr()?.to_string(), &options)?;
    let mut heads = Vec::new();
    let serve = async {
        for reply in replies.iter().chain(replies.last().into_iter().cycle()) {
            let (mut peer, mut head) = (BufReader::new(listener.accept().await?.0), String::new());
            while peer.read_line(&mut head).await? > 2 {}
            heads.push(head);
            if let Reply::After(bytes, _) = reply {
                peer.read_exact(&mut vec![0; *bytes]).await?;
            }
            let (Reply::Early(text) | Reply::After(_, text) | Reply::Stall(text)) = reply;
            peer.write_all(text.as_bytes()).await?;
            if matches!(reply, Reply::Stall(_)) {
                std::future::pending::<()>().await;
            }
        }
        anyhow::Ok(())
    };
    let outcome = tokio::select! {
        outcome = requests(client) => outcome,
        ended = serve => anyhow::bail!("the server has ended: {ended:?}"),
    };
    Ok((outcome, heads))
}

fn message<T>(outcome: Result<T, millrace_client::ClientError>) -> String {
    outcome.map_or_else(|error| error.to_string(), |_| "no error".to_owned())
}

#[tokio::test]
async fn a_download_that_ends_early_leaves_the_old_file() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let path: &Path = &folder.path().join("file");
    fs::write(path, "old")?;
    let half = "HTTP/1.1 200 OK\r\ncontent-type: application/octet-stream\r\ncontent-length: 8\r\n\r\nhalf";
    for reply in [Reply::Early(half), Reply::Stall(half), Reply::Stall("")] {
        let (error, _) = scripted(&[reply], async |client| message(client.get_file("a", path, |_| ()).await)).await?;
        assert!(error.contains("interrupted"), "{error}");
        assert_eq!((fs::read_to_string(path)?.as_str(), fs::read_dir(folder.path())?.count()), ("old", 1));
    }
    Ok(())
}

#[tokio::test]
async fn an_upload_reports_an_early_refusal_and_silence() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let path: &Path = &folder.path().join("file");
    fs::File::create(path)?.set_len(1 << 30)?;
    let refusal =
        "HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\ncontent-length: 19\r\n\r\n{\"errors\":[\"full\"]}";
    // The first refusal is lost.
    let replies = [Reply::After(1, ""), Reply::Early(refusal)];
    let (error, heads) =
        scripted(&replies, async |client| message(client.upload_savepoint(path, |_| ()).await)).await?;
    assert_eq!(error, "full");
    assert!(heads[0].contains("content-length: 1073741824"), "{heads:?}");
    let put = async |client: Client| message(client.put_file(path, "a", |_| ()).await);
    assert_eq!(scripted(&replies, put).await?.0, "full");
    let (error, _) = scripted(&[Reply::Stall("")], put).await?;
    assert!(error.contains("nothing was transferred"), "{error}");
    Ok(())
}

#[tokio::test]
async fn an_append_is_repeated_with_one_key_and_a_list_has_all_pages() -> Result<()> {
    let replies = [
        "HTTP/1.1 502 Bad Gateway\r\nconnection: close\r\n\r\n",
        "HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\n\r\n",
        "",
        "HTTP/1.1 200 OK\r\n\r\n{\"first\":0,\"next\":1,\"repeated\":true}",
    ];
    let append = async |client: Client| client.append("orders", "a\n".into()).await;
    let (appended, heads) = scripted(&replies.map(|text| Reply::After(2, text)), append).await?;
    assert!(appended?.repeated && heads[0].contains("idempotency-key: "));
    assert_eq!(heads, [heads[0].as_str(); 4]);

    let pages = [
        "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\n\r\n\
         {\"files\":[{\"path\":\"a&b\",\"is-folder\":false,\"bytes\":0,\"modified-at\":0}],\"more\":true}",
        "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\n\r\n\
         {\"files\":[{\"path\":\"c\",\"is-folder\":false,\"bytes\":0,\"modified-at\":0}],\"more\":false}",
    ];
    let (files, heads) = scripted(&pages.map(Reply::Early), async |client| client.files("", true).await).await?;
    assert_eq!(files?.len(), 2);
    assert!(heads[1].contains("after=a%26b"), "{heads:?}");
    Ok(())
}
