//! The autoscaler with its default options, on a model of a job. One subtask of the operator does 1,000 records a second.

use std::f64::consts::TAU;
use std::sync::Arc;

use millrace_graph::Partitioning;
use millrace_job_core::ScalingQuota;

use crate::pipeline::{DAY, HOUR, MINUTE, Pipeline, SINK, SOURCE, WORK};

const SEEDS: u64 = 5;

/// Shows the seed and the decisions of a run that fails.
struct Shown(u64, Pipeline);

impl Drop for Shown {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let Self(seed, job) = self;
            eprintln!("seed {seed}, backlog {:.0}, {:?}", job.backlog, job.autoscaler.view());
            job.changes.iter().for_each(|change| eprintln!("{} min: {}", change.at / MINUTE, change.reason));
        }
    }
}

fn for_each_seed(parallelism: u32, options: &[(&str, &str)], test: impl Fn(&mut Pipeline)) {
    (0..SEEDS).for_each(|seed| test(&mut Shown(seed, Pipeline::new(seed, parallelism, options)).1));
}

#[test]
fn a_step_up_is_followed_at_once_and_a_step_down_later() {
    for_each_seed(1, &[], |job| {
        let quiet = HOUR + (job.random() * HOUR as f64) as u64;
        job.run(quiet, |_| 700.0);
        assert!(job.changes.is_empty());
        job.run(4 * HOUR, |_| 2_100.0);
        assert!(job.changes[0].at < quiet + 15 * MINUTE && job.changes[0].reason.contains("\"work\" goes from 1 to"));
        assert!(job.changes.len() <= 2 && job.backlog < 21_000.0);
        assert!(matches!(job.parallelism()[..], [1, 3..=5, 1]));
        let (grown, fell_at) = (job.changes.len(), job.now);
        job.run(6 * HOUR, |_| 300.0);
        assert!(job.changes[grown].at >= fell_at + HOUR);
        assert_eq!((job.parallelism(), job.changes.len() <= grown + 2), (vec![1, 1, 1], true));
    });
}

#[test]
fn any_steady_load_settles_and_stays() {
    for seed in 0..5 * SEEDS {
        let job = &mut Shown(seed, Pipeline::new(seed, 1 + seed as u32 % 20, &[])).1;
        job.noise = 0.5 * job.random();
        job.reports_backlog = seed % 4 > 0;
        let input = 100.0 * 150f64.powf(job.random());
        job.run(DAY, |_| input);
        let settled = job.changes.len();
        job.run(DAY / 2, |_| input);
        assert_eq!(job.changes.len(), settled);
        assert!(job.backlog < 300.0 * input && job.turns(WORK) <= 1);
        assert!(f64::from(job.parallelism()[WORK]) <= input / 350.0 + 1.0);
    }
}

#[test]
fn a_daily_wave_is_followed_with_few_rescales() {
    for_each_seed(4, &[], |job| {
        let phase = job.random() * TAU;
        let input = |now: u64| 8_000.0 + 6_500.0 * (now as f64 / DAY as f64 * TAU + phase).sin();
        job.run(6 * HOUR, input);
        job.changes.clear();
        let (mut subtasks, mut delay_max) = (0, 0f64);
        for _ in 0..3 * 24 * 6 {
            job.run(10 * MINUTE, input);
            subtasks += job.parallelism()[WORK];
            delay_max = delay_max.max(job.backlog / input(job.now));
        }
        assert!(job.changes.len() <= 3 * 10 && job.turns(WORK) <= 3 * 2);
        assert!(delay_max < 300.0, "{delay_max} s behind");
        // The peak needs 21 subtasks at the target.
        assert!(subtasks / (3 * 24 * 6) <= 15, "{subtasks}");
    });
}

#[test]
fn bursts_within_the_scale_down_interval_do_not_shrink_the_job() {
    for_each_seed(1, &[], |job| {
        job.run(DAY, |now| if now % HOUR < 25 * MINUTE { 6_000.0 } else { 500.0 });
        assert!(job.changes.len() <= 3 && job.turns(WORK) == 0);
    });
}

#[test]
fn the_busiest_subtask_decides() {
    for_each_seed(2, &[], |job| {
        job.hot_key = 0.15;
        job.run(DAY, |_| 4_000.0);
        // Without the hot key, 6 would do.
        assert!(job.parallelism()[WORK] >= 9 && job.backlog < 40_000.0 && job.turns(WORK) <= 1);
    });
}

#[test]
fn growth_that_does_not_help_stops_and_leaves_the_other_vertices_alone() {
    for (hot_key, service) in [(0.6, f64::INFINITY), (0.0, 1_500.0)] {
        for_each_seed(2, &[], |job| {
            (job.hot_key, job.service) = (hot_key, service);
            job.run(20 * HOUR, |_| 2_000.0);
            assert!(job.changes.len() <= 3 && job.turns(WORK) == 0 && job.parallelism()[WORK] <= 40);
            assert!(job.parallelism()[SOURCE] <= 2 && job.parallelism()[SINK] <= 2);
            assert!(job.reason(WORK).contains("did not increase throughput"));
            (job.hot_key, job.service) = (0.0, f64::INFINITY);
            job.run(DAY, |_| 2_000.0);
            assert!(job.backlog < 20_000.0 && job.parallelism()[WORK] <= 5);
            assert!(job.changes.iter().all(|change| change.to[WORK] <= 43));
        });
    }
}

#[test]
fn an_operator_that_seems_idle_until_it_is_overloaded_does_not_flap() {
    for_each_seed(1, &[], |job| {
        job.hides_load = true;
        job.run(20 * HOUR, |_| 3_000.0);
        assert!(job.changes.len() <= 2 && job.backlog < 30_000.0);
        job.run(3 * HOUR, |_| 500.0);
        assert!(job.parallelism()[WORK] <= 2);
    });
}

#[test]
fn a_source_gets_no_more_subtasks_than_its_splits_can_use() {
    for (splits, before, input, after) in [(1, 4, 700.0, 1), (3, 1, 9_000.0, 3), (4, 2, 2_200.0, 4), (4, 8, 2_800.0, 4)]
    {
        for_each_seed(before, &[], |job| {
            (job.splits, job.speed) = (splits, [1_000.0, 50_000.0, 50_000.0]);
            job.run(6 * HOUR, |_| input);
            assert_eq!((job.parallelism(), job.turns(SOURCE)), (vec![after, 1, 1], 0));
            assert_eq!(job.reason(SOURCE).contains("its source has 3 splits"), splits == 3);
        });
    }
}

#[test]
fn restarts_and_new_leaders_change_nothing() {
    for_each_seed(1, &[], |job| {
        job.run(6 * HOUR, |_| 5_000.0);
        let settled = job.changes.len();
        for _ in 0..40 {
            let pause = (job.random() * 90.0) as u64 * MINUTE + MINUTE;
            if job.random() < 0.7 {
                job.restart()
            } else {
                job.change_leader()
            }
            job.run(pause, |_| 5_000.0);
        }
        assert_eq!(job.changes.len(), settled);
    });
}

#[test]
fn a_backlog_is_worked_off_in_time_before_the_job_shrinks() {
    for_each_seed(2, &[], |job| {
        job.backlog = 20e6;
        job.run(55 * MINUTE, |_| 1_000.0);
        assert!(job.changes.len() == 1 && job.backlog < 10_000.0);
        job.run(8 * HOUR, |_| 1_000.0);
        assert_eq!(job.parallelism(), [1, 2, 1]);
    });
}

#[test]
fn quotas_and_options_limit_growth_and_are_named() {
    let none = ScalingQuota::default();
    for (quota, options, named) in [
        (ScalingQuota { parallelism: Some(5), ..none }, &[][..], "quota allows a parallelism of 5"),
        (ScalingQuota { slots: Some(5), ..none }, &[], "quota leaves the job 5 slots"),
        (none, &[("vertex.max-parallelism", "5")], "max-parallelism is 5"),
    ] {
        for_each_seed(1, options, |job| {
            job.quota = quota;
            job.run(DAY, |_| 9_000.0);
            assert_eq!((job.parallelism(), job.changes.len()), (vec![1, 5, 1], 1));
            assert!(job.reason(WORK).contains(named));
        });
    }
    for_each_seed(1, &[("vertex.min-parallelism", "3")], |job| {
        job.run(6 * HOUR, |_| 10.0);
        assert_eq!((job.parallelism(), job.changes.len()), (vec![3, 3, 3], 1));
    });
}

#[test]
fn slot_sharing_groups_share_the_quota() {
    for_each_seed(1, &[], |job| {
        Arc::make_mut(&mut job.graph).vertices[SINK].slot_sharing_group = "sinks".to_owned();
        (job.quota.slots, job.speed[SINK]) = (Some(8), 500.0);
        job.run(6 * HOUR, |_| 9_000.0);
        assert_eq!(job.parallelism(), [1, 4, 4]);
    });
}

#[test]
fn missing_slots_are_asked_for_once_and_no_longer_when_the_load_has_gone() {
    for_each_seed(1, &[], |job| {
        job.slots = 3;
        job.run(6 * HOUR, |_| 4_000.0);
        assert_eq!((job.parallelism()[WORK], job.changes.len()), (3, 1));
        assert!(job.reason(WORK).contains("waits for the slots"));
        job.run(12 * HOUR, |_| 300.0);
        job.slots = 100;
        job.run(MINUTE, |_| 300.0);
        assert_eq!(job.parallelism(), [1, 1, 1]);
    });
}

#[test]
fn forward_exchanges_tie_vertices_and_a_stated_parallelism_of_one_stays() {
    for is_single in [false, true] {
        for_each_seed(1, &[], |job| {
            let graph = Arc::make_mut(&mut job.graph);
            graph.edges[1].partitioning = Partitioning::Forward;
            graph.vertices[SINK].nodes[0].1.parallelism = is_single.then_some(1);
            job.run(6 * HOUR, |_| 3_000.0);
            assert!(job.changes.iter().all(|change| change.to[WORK] == change.to[SINK]));
            assert_eq!(job.changes.is_empty(), is_single);
            assert_eq!(job.reason(WORK).contains("the application sets its parallelism to 1"), is_single);
        });
    }
}

#[test]
fn with_scaling_disabled_it_only_recommends() {
    for_each_seed(1, &[("scaling.enabled", "false")], |job| {
        job.run(HOUR, |_| 3_000.0);
        assert!(job.changes.is_empty() && job.autoscaler.view().vertices[WORK].recommended >= 5);
    });
}
