//! Runs the Apache Flink that `scripts/setup` fetches. Packs a job into a JAR, and starts a JobManager and a
//! TaskManager. All ports are local to this machine, and all files are in the caller's folder.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use millrace_test_servers::free_port;
use millrace_tests::jobs::Jobs;
use millrace_tests::process::{POLL, Process};
use millrace_tests::{checkpoints, flink, repository, wait};

/// Flink copies the benchmark's topic in over a minute of processor time.
const JOB_TIME_MAX: Duration = Duration::from_mins(15);

/// Slots of the TaskManager: equal to the highest parallelism.
const SLOTS: u32 = 2;

/// Options of both processes besides addresses and folders. Without Flink's scripts, a TaskManager needs all its memory
/// sizes. The processes are suspended between measurements, so the heartbeat timeout is long. Metrics are updated at
/// each request, not every ten seconds.
const OPTIONS: &str = "\
jobmanager.rpc.address: 127.0.0.1
jobmanager.bind-host: 127.0.0.1
rest.address: 127.0.0.1
rest.bind-address: 127.0.0.1
taskmanager.host: 127.0.0.1
taskmanager.bind-host: 127.0.0.1
taskmanager.cpu.cores: 2.0
taskmanager.memory.framework.heap.size: 128m
taskmanager.memory.framework.off-heap.size: 128m
taskmanager.memory.task.heap.size: 1408m
taskmanager.memory.task.off-heap.size: 0m
taskmanager.memory.managed.size: 64m
taskmanager.memory.network.min: 384m
taskmanager.memory.network.max: 384m
taskmanager.memory.jvm-metaspace.size: 256m
taskmanager.memory.jvm-overhead.min: 256m
taskmanager.memory.jvm-overhead.max: 256m
heartbeat.timeout: 10 min
metrics.fetcher.update-interval: 100 ms
";

/// The JVM's share of that memory: heaps, then network buffers and the framework's off-heap memory.
const TASK_MANAGER_JVM: [&str; 5] =
    ["-XX:+UseG1GC", "-Xms1536m", "-Xmx1536m", "-XX:MaxDirectMemorySize=512m", "-XX:MaxMetaspaceSize=256m"];
const JOB_MANAGER_JVM: [&str; 2] = ["-XX:+UseSerialGC", "-Xmx512m"];

/// Java packages that Flink's own configuration opens.
const OPENED: [&str; 12] = [
    "java.lang",
    "java.lang.reflect",
    "java.io",
    "java.net",
    "java.nio",
    "java.text",
    "java.time",
    "java.util",
    "java.util.concurrent",
    "java.util.concurrent.atomic",
    "java.util.concurrent.locks",
    "sun.nio.ch",
];

/// Compiles a program of `tests/bench/flink` and packs it into a JAR in `folder`. `libraries` is an additional class
/// path.
pub fn program(name: &str, folder: &Path, libraries: &str) -> Result<PathBuf> {
    let classes = folder.join(format!("{name}-classes"));
    let jar = folder.join(format!("{name}.jar"));
    let source = repository::root().join(format!("tests/bench/flink/{name}.java"));
    let mut compile = Command::new("javac");
    compile.args(["-cp", &class_path(libraries)?, "-d"]).arg(&classes).arg(source);
    compile.arg("-sourcepath").arg(repository::root().join("tests/bench/peers"));
    succeed(&mut compile)?;
    let mut pack = Command::new("jar");
    pack.args(["--create", "--main-class", name, "--file"]).arg(&jar).arg("-C").arg(&classes).arg(".");
    succeed(&mut pack)?;
    Ok(jar)
}

/// Returns the class path of Flink's connector for Kafka, which Maven fetches once.
pub fn kafka_connector() -> Result<String> {
    let folder = repository::root().join("target/flink-with-kafka");
    if !folder.is_dir() {
        let mut fetch = Command::new("mvn");
        fetch.args(["--batch-mode", "--strict-checksums", "dependency:copy-dependencies", "--file"]);
        fetch.arg(repository::root().join("tests/bench/flink/pom.xml"));
        fetch.arg(format!("-DoutputDirectory={}", folder.display()));
        succeed(&mut fetch)?;
    }
    Ok(format!("{}/*", folder.display()))
}

fn class_path(libraries: &str) -> Result<String> {
    let flinks = flink::class_path()?;
    Ok(if libraries.is_empty() { flinks } else { format!("{flinks}:{libraries}") })
}

/// Advice if Java's tools are missing.
const JDK: &str = "install a JDK, 17 or newer (Debian has openjdk-17-jdk-headless), as `scripts/setup` installs what runs \
                   Java and not what compiles it";

fn succeed(command: &mut Command) -> Result<()> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command.output().with_context(|| format!("{name} cannot be started: {JDK}"))?;
    ensure!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// A cluster; killed when dropped.
pub struct Session {
    pub jobs: Jobs,
    job_manager: Process,
    task_manager: Process,
}

impl Session {
    /// Starts a cluster with `libraries` as an additional class path, and waits for its slots.
    pub async fn start(folder: &Path, libraries: &str) -> Result<Self> {
        std::fs::create_dir_all(folder)?;
        let rest_port = free_port()?;
        let options = format!(
            "{OPTIONS}jobmanager.rpc.port: {}\nrest.port: {rest_port}\nrest.bind-port: {rest_port}\n\
             taskmanager.numberOfTaskSlots: {SLOTS}\nio.tmp.dirs: {folder}\n\
             execution.checkpointing.dir: file://{folder}/checkpoints\n",
            free_port()?,
            folder = folder.display(),
        );
        std::fs::write(folder.join("config.yaml"), options)?;
        let job_manager = "org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint";
        let task_manager = "org.apache.flink.runtime.taskexecutor.TaskManagerRunner";
        let mut session = Self {
            jobs: Jobs::at(&format!("127.0.0.1:{rest_port}"))?,
            job_manager: java(folder, "jobmanager", &JOB_MANAGER_JVM, libraries, job_manager)?,
            task_manager: java(folder, "taskmanager", &TASK_MANAGER_JVM, libraries, task_manager)?,
        };
        wait::until("Flink's slots", async || {
            session.ensure_alive()?;
            // There is no answer until the JobManager listens.
            let overview = session.jobs.client.overview().await;
            Ok(overview.is_ok_and(|overview| overview.slots_available == SLOTS).then_some(()))
        })
        .await?;
        Ok(session)
    }

    /// Fails if a process has ended, with its output.
    pub fn ensure_alive(&mut self) -> Result<()> {
        for (name, process) in [("JobManager", &mut self.job_manager), ("TaskManager", &mut self.task_manager)] {
            ensure!(process.is_alive(), "Flink's {name} has ended: {}{}", process.output()?, process.log()?);
        }
        Ok(())
    }

    /// Waits until a job has finished. Does not use the types of Millrace's API: Flink writes some metrics as texts.
    pub async fn wait_finished(&self, job: &str) -> Result<()> {
        let deadline = Instant::now() + JOB_TIME_MAX;
        loop {
            let details = checkpoints::get(&self.jobs.client, &format!("/jobs/{job}")).await?;
            match details["state"].as_str().unwrap_or_default() {
                "FINISHED" => return Ok(()),
                // A job that restarts would be measured with its repeated work.
                state @ ("RESTARTING" | "FAILING" | "FAILED" | "CANCELED") => {
                    let failures = checkpoints::get(&self.jobs.client, &format!("/jobs/{job}/exceptions")).await?;
                    let cause = failures["exceptionHistory"]["entries"][0]["stacktrace"].as_str().unwrap_or_default();
                    bail!("Flink's job {job} is {state}: {cause}");
                }
                _ => ensure!(Instant::now() < deadline, "Flink's job {job} has not finished in {JOB_TIME_MAX:?}"),
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Returns the id of the process that runs the tasks.
    pub fn task_manager(&self) -> u32 {
        self.task_manager.id()
    }

    /// Suspends both processes: they keep their compiled code, and use no processor time.
    pub fn freeze(&self) -> Result<()> {
        self.task_manager.freeze()?;
        self.job_manager.freeze()
    }

    /// Resumes both processes.
    pub fn thaw(&self) -> Result<()> {
        self.job_manager.thaw()?;
        self.task_manager.thaw()
    }
}

/// Starts a class of Flink in a JVM with these options.
fn java(folder: &Path, name: &str, options: &[&str], libraries: &str, class: &str) -> Result<Process> {
    let mut arguments: Vec<String> = options.iter().map(ToString::to_string).collect();
    arguments.extend(OPENED.map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")));
    let folder_text = folder.to_string_lossy().into_owned();
    // A killed JVM would leave its performance data outside of the folder.
    arguments.extend(["-XX:-UsePerfData".to_owned(), format!("-Djava.io.tmpdir={folder_text}")]);
    arguments.extend([
        "-cp".to_owned(),
        class_path(libraries)?,
        class.to_owned(),
        "--configDir".to_owned(),
        folder_text,
    ]);
    Process::launch(folder, name, Path::new("java"), &arguments)
}
