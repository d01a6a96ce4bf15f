# Alerting rules for the jobs and quotas of all tenants. Prometheus needs an admin's token to see them (README.md).
# Series are grouped without `instance` and `host`, so that an alert outlasts a change of the leader.
groups:
  - name: millrace
    rules:
      # Lasts while the job is in the history.
      - alert: MillraceJobFailed
        expr: max by (job, tenant, job_id, job_name) (flink_jobmanager_job_failed) == 1
        labels:
          severity: critical
        annotations:
          summary: The job {{ $labels.job_name }} ({{ $labels.job_id }}) has failed for good.

      - alert: MillraceJobRestarting
        expr: increase(max by (job, tenant, job_id, job_name) (flink_jobmanager_job_numRestarts)[10m:1m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: The job {{ $labels.job_name }} ({{ $labels.job_id }}) has restarted three times within ten minutes.

      # Also a job without checkpoints, which no other alert covers while it waits for slots.
      - alert: MillraceJobNotRunning
        expr: max by (job, tenant, job_id, job_name) (flink_jobmanager_job_notRunning) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The job {{ $labels.job_name }} ({{ $labels.job_id }}) has not run for five minutes.

      # Five intervals without a checkpoint, and at least `alerts.checkpoint-delay`.
      - alert: MillraceCheckpointsStalled
        expr: max by (job, tenant, job_id, job_name) (flink_jobmanager_job_checkpointsStalled) == 1
        labels:
          severity: warning
        annotations:
          summary: The job {{ $labels.job_name }} ({{ $labels.job_id }}) completes no checkpoints.

      - alert: MillraceJobWaitsForQuota
        expr: max by (job, tenant, job_id, job_name) (flink_jobmanager_job_waitsForQuota) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The job {{ $labels.job_name }} ({{ $labels.job_id }}) waits for a quota of its tenant.

      - alert: MillraceMirrorTablePaused
        expr: max by (job, tenant, job_id, job_name) (flink_jobmanager_job_hasPausedTables) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The job {{ $labels.job_name }} ({{ $labels.job_id }}) has stopped replicating a table.

      # Only bytes: a tenant that uses all its slots or jobs has no problem until a job waits.
      - alert: MillraceQuotaNearlyUsed
        expr: >-
          max by (job, tenant, quota) (flink_jobmanager_tenant_quota_used{quota=~"memory|.*_bytes"})
          / max by (job, tenant, quota) (flink_jobmanager_tenant_quota_limit > 0) >= 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The tenant {{ $labels.tenant }} uses {{ $value | humanizePercentage }} of its quota {{ $labels.quota }}.

  - name: millrace-cluster
    rules:
      # Without a leader, no JobManager answers a scrape. The name of Prometheus' job has to contain "millrace".
      - alert: MillraceClusterDown
        expr: max by (job) (up{job=~".*millrace.*"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No JobManager of {{ $labels.job }} answers.

      # It cannot use the storage, or reach another process, or its clock is off.
      - alert: MillraceProcessUnhealthy
        expr: max by (job, member, tm_id) (flink_jobmanager_member_health_problems or flink_taskmanager_health_problems) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The process {{ $labels.member }}{{ $labels.tm_id }} of {{ $labels.job }} has a problem. Run `millrace cluster status`.

      - alert: MillraceCertificateExpiring
        expr: min by (job, keystore) (millrace_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.keystore }} certificate of {{ $labels.job }} expires in {{ $value | humanizeDuration }}.
