//! Bad records that wait in the windows of the SDKs other than Rust's.

use anyhow::Result;
use millrace_tests::cluster::Run;
use millrace_tests::project::Project;
use millrace_tests::repository;

use super::{SKIP, cluster, failed, output_with};

#[tokio::test]
async fn a_window_loses_its_bad_record_at_any_position_and_no_other() -> Result<()> {
    let hosted = cluster()?;
    let project = Project::new(hosted.folder.path(), "python", "windows")?;
    std::fs::copy(repository::root().join("tests/fixtures/poison/windows.py"), project.folder.join("app.py"))?;
    let bundle = project.build()?;
    let input = ["a! a1 a2 a3 a4", "b1 b! b2 b3 b4", "c1 c2 c! c3 c4", "d1 d2 d3 d! d4", "e1 e2 e! e! e3 e4", "z1"];
    let expected = ["a", "b", "c", "d", "e"].map(|key| "_1 _2 _3 _4".replace('_', key));
    for function in ["each", "compares", "several", "timed", "ended", "few"] {
        let user = hosted.tenant(function).await?;
        let lines = format!("{{no\n\n\"{}\"", input.join(" ").replace(' ', "\"\n\""));
        user.put("/files/in", lines.clone()).await?.ok()?;
        user.append("in", lines).await?;
        let run = Run { args: vec!["--function", function], options: vec![SKIP], ..Run::default() };
        let job = user.run(&bundle, run).await?;
        if function == "few" {
            assert!(user.wait_failed(&job).await?.contains("a bad window"));
            assert_eq!(failed(&user, &job).await?.len(), 1, "only the line that is not JSON");
        } else {
            let mut output = Vec::new();
            for line in &expected {
                output = output_with(&user, &job, line).await?;
            }
            output.sort();
            assert_eq!(output[..5], expected, "{function}");
            let last = if function == "ended" { "z1" } else { "" };
            let skipped = failed(&user, &job).await?.into_iter().map(|it| it.content.record.replace('"', ""));
            assert_eq!(skipped.collect::<String>(), format!("{{noa!b!c!d!e!e!{last}"), "{function}");
        }
    }
    Ok(())
}
