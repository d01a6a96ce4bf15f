//! A tenant's files and secrets over HTTP: ranges, listings, names that are markup or lead upwards, and `files://`.

use anyhow::{Context, Result, ensure};
use millrace_client::api::{FileList, SecretList};
use millrace_tests::access::ADMIN;
use millrace_tests::answer::Answer;
use millrace_tests::cluster::Cluster;
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::raw_request::RawRequest;
use millrace_tests::user::User;
use millrace_tests::{hosted, side_by_side, wait};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use reqwest::Method;
use serde_json::json;

use crate::hosting::customer_server::{CustomerServer, PASSWORD};

pub(crate) async fn listed(user: &User, path: &str) -> Result<Vec<String>> {
    Ok(user.get(path).await?.parsed::<FileList>()?.files.into_iter().map(|file| file.path).collect())
}

#[tokio::test]
async fn a_tenant_keeps_files_and_secrets() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    side_by_side!(
        &hosted,
        ranges_are_slices_of_the_file,
        names_stay_text_and_inside_the_folder,
        a_file_appears_only_when_it_is_complete,
        a_secret_reaches_only_the_jobs_of_its_tenant,
    )
}

async fn ranges_are_slices_of_the_file(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("ranges").await?;
    let mut random = StdRng::seed_from_u64(1);
    let content: Vec<u8> = (0..400_001u64).flat_map(|number| number.to_le_bytes()).collect();
    let length = content.len();
    user.put("/files/f", content.clone()).await?.ok()?;
    let whole = user.get("/files/f").await?;
    ensure!(whole.bytes()? == content && whole.header("accept-ranges") == "bytes");
    let ranged = |range: &str| user.request(Method::GET, "/files/f").header("Range", format!("bytes={range}"));
    let mut ranges = vec![
        ("0-0".to_owned(), 0..1),
        ("-7".to_owned(), length - 7..length),
        (format!("-{}", length + 1), 0..length),
        ("70000-".to_owned(), 70_000..length),
        (format!("5-{}", u64::MAX), 5..length),
    ];
    for _ in 0..10 {
        let first = random.random_range(0..length);
        let last = random.random_range(first..length);
        ranges.push((format!("{first}-{last}"), first..last + 1));
    }
    for (range, part) in ranges {
        let answer = Answer::to(ranged(&range).header("If-Range", whole.header("etag"))).await?;
        let stated = format!("bytes {}-{}/{length}", part.start, part.end - 1);
        ensure!(answer.status == 206 && answer.header("content-range") == stated, "{range}: {}", answer.status);
        ensure!(answer.body == content[part], "{range} has other bytes");
    }
    Answer::to(ranged(&format!("{length}-"))).await?.refused(416, "")?;
    // A download that continues after the file was replaced begins again, although the length is the same.
    user.put("/files/f", vec![1; length]).await?.ok()?;
    let again = Answer::to(ranged("9-").header("If-Range", whole.header("etag"))).await?;
    ensure!(again.status == 200 && again.body == vec![1; length], "{}", again.status);
    Ok(())
}

async fn names_stay_text_and_inside_the_folder(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("names").await?;
    hosted.tenant("victim").await?.put("/files/theirs", "theirs").await?.ok()?;
    ensure!(listed(&user, "/files").await?.is_empty());
    let names = [("%3Cimg%20src=x%3E%22.html", "<img src=x>\".html"), ("=1+1", "=1+1"), ("a..b/%C3%A9%25", "a..b/é%")];
    for (encoded, _) in names {
        user.put(&format!("/files/d/{encoded}"), "<script>alert(1)</script>").await?.ok()?;
        let file = user.get(&format!("/files/d/{encoded}")).await?;
        ensure!(file.bytes()?.starts_with(b"<script>") && !file.header("content-type").contains("html"));
        ensure!(file.header("content-disposition").starts_with("attachment"), "{encoded} would be shown");
    }
    let all = names.map(|(_, name)| format!("d/{name}"));
    ensure!(listed(&user, "/files?recursive=true").await? == all);
    ensure!(listed(&user, "/files/d?recursive=true&after=d/%3D1%2B1").await? == all[2..]);
    ensure!(listed(&user, "/files").await? == ["d"]);

    // Only the operator can make a link, but it must not lead out either.
    std::os::unix::fs::symlink(hosted.root().join("victim"), hosted.root().join("names/link"))?;
    let absolute = format!("{}/victim/theirs", hosted.root().display());
    let encoded = absolute.replace('/', "%2F");
    let upwards = ["../victim/theirs", "%2e%2e/victim/theirs", "..%2Fvictim%2Ftheirs", "d/../../victim/theirs", ".."];
    for path in upwards.into_iter().chain(["link/theirs", "a%00b", &absolute, &encoded]) {
        for method in ["GET", "DELETE", "PUT"] {
            let request = RawRequest::begin(&user, method, &format!("/files/{path}"), "Content-Length: 0").await?;
            let status = request.status().await?;
            // An absolute path may count as one inside the folder.
            let is_inside = method == "PUT" && path.contains("tmp") && status < 300;
            ensure!((400..500).contains(&status) || is_inside, "{method} {path} is answered by {status}");
        }
        if user.get("/files/tmp").await?.is_success() {
            user.delete("/files/tmp?recursive=true").await?.ok()?;
        }
    }
    let read = user.collect(("file", "paths = [\"files://../victim/theirs\"]"), "raw").await;
    ensure!(read.is_err(), "a job has read {read:?}");
    ensure!(std::fs::read_to_string(&absolute)? == "theirs");

    user.delete("/files/d").await?.is_refused()?;
    user.put("/files/d", "a file in place of a folder").await?.is_refused()?;
    user.put("/files/d/=1+1/below", "a folder in place of a file").await?.is_refused()?;
    user.delete("/files/d?recursive=true").await?.ok()?;
    user.get("/files/d").await?.refused(404, "")
}

async fn a_file_appears_only_when_it_is_complete(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("halves").await?;
    user.put("/files/f", "old").await?.ok()?;
    let mut upload = RawRequest::begin(&user, "PUT", "/files/f", "Content-Length: 2000000").await?;
    upload.write(&vec![b'x'; 1_000_000]).await?;
    let entries = async |count: usize| {
        let look = async || Ok((listed(&user, "/files?hidden=true").await?.len() == count).then_some(()));
        wait::until(&format!("{count} files"), look).await
    };
    entries(2).await?;
    ensure!(listed(&user, "/files").await? == ["f"] && user.get("/files/f").await?.bytes()? == "old");
    drop(upload);
    entries(1).await?;
    ensure!(user.get("/files/f").await?.bytes()? == "old");
    Ok(())
}

async fn a_secret_reaches_only_the_jobs_of_its_tenant(hosted: &Hosted) -> Result<()> {
    let server = CustomerServer::start().await?;
    let (user, rival) = (hosted.tenant("secretive").await?, hosted.tenant("curious").await?);
    for tenant in ["secretive", "curious"] {
        hosted::grant(&hosted.admin, tenant, json!({ "http": [server.origin] })).await?;
    }
    user.put("/secrets/prices", "an old password").await?.ok()?;
    user.put("/secrets/large", vec![b'x'; 64 * 1024]).await?.ok()?;
    user.put("/secrets/larger", vec![b'x'; 64 * 1024 + 1]).await?.is_refused()?;
    user.put("/secrets/..%2Fprices", "x").await?.is_refused()?;
    user.get("/secrets/prices").await?.is_refused()?;
    user.delete("/secrets/large").await?.ok()?;
    let known: SecretList = user.get("/secrets").await?.parsed()?;
    ensure!(known.enabled && known.secrets.iter().map(|secret| &secret.name).eq(["prices"]), "{known:?}");

    let header = "headers = { Authorization = \"Bearer ${secret:prices}\" }";
    let options = format!("url = \"{}/prices/tea\", interval = 100, {header}", server.origin);
    let pipe = Pipe::new(("http-poll", &options), ("stream", "name = \"prices\""));
    let job = user.start(pipe, Run::default()).await?;
    let is_refused = async || Ok(user.client.log(&job, None, None).await?.log.contains("401").then_some(()));
    wait::until("the old password to be refused", is_refused).await?;
    user.put("/secrets/prices", PASSWORD).await?.ok()?;
    ensure!(user.follow("prices").await?.lines(1).await? == ["3"], "the running job gets the new value");
    let error = rival.start(pipe, Run::default()).await.err().context("a job names another tenant's secret")?;
    ensure!(error.to_string().contains("prices"), "{error}");
    user.cancel(&job).await
}

#[tokio::test]
async fn a_cluster_without_options_has_folders_for_its_tenants_and_takes_secrets() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let admin = format!("security.authentication.admin-token={}", ADMIN);
    let cluster = Cluster::start(folder.path(), &["-D", &admin, "-D", "security.authentication.enabled=true"])?;
    let admin = User::new(&cluster.address(), ADMIN)?;
    let user = User::new(&cluster.address(), &hosted::add_tenant(&admin, "acme").await?)?;
    user.put("/files/in/a.txt", "a\nb\n").await?.ok()?;
    let copy = Pipe::new(("file", "paths = [\"files://in\"]"), ("file", "path = \"files://out\""));
    user.wait_finished(&user.start(copy, Run::default()).await?).await?;
    let parts = listed(&user, "/files/out").await?;
    assert_eq!(parts.len(), 1, "{parts:?}");
    assert_eq!(user.get(&format!("/files/{}", parts[0])).await?.lines()?, ["a", "b"]);
    assert_eq!(user.get("/secrets").await?.ok()?["enabled"], true);
    user.put("/secrets/password", "x").await?.ok().map(drop)
}
