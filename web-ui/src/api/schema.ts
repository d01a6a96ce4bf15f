/** What the REST API takes and answers; `scripts/api-types` writes it from `/openapi.json`. */
export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export type components = {
    schemas: {
        AfterQuery: {
            after?: string;
        };
        Aggregate: {
            avg: number;
            max: number;
            median: number;
            min: number;
            p25: number;
            p75: number;
            p95: number;
            sum: number;
        };
        Aggregated: components["schemas"]["Metric"][] | components["schemas"]["AggregatedMetric"][];
        AggregatedMetric: {
            avg?: number | null;
            id: string;
            max?: number | null;
            min?: number | null;
            skew?: number | null;
            sum?: number | null;
        };
        AggregatedQuery: {
            agg?: string | null;
            get?: string | null;
            jobs?: string | null;
            subtasks?: string | null;
            taskmanagers?: string | null;
        };
        AlertInfo: {
            delivery: string;
            error?: string | null;
            id: string;
            jid?: string | null;
            "job-name"?: string | null;
            kind: string;
            message: string;
            "raised-at": number;
        };
        AlertList: {
            alerts: components["schemas"]["AlertInfo"][];
            webhook?: components["schemas"]["Webhook"] | null;
        };
        AlignmentSpread: {
            buffered: components["schemas"]["Spread"];
            duration: components["schemas"]["Spread"];
            persisted: components["schemas"]["Spread"];
            processed: components["schemas"]["Spread"];
        };
        AllocatedSlot: {
            assignedTasks: number;
            jobId: string;
            resource: components["schemas"]["Resource"];
        };
        AnswerQuery: {
            answer?: string | null;
            match?: string | null;
            wait?: string | null;
        };
        Appended: {
            first: number;
            next: number;
            repeated: boolean;
        };
        ApplicationDetails: {
            duration: number;
            "end-time": number;
            id: string;
            jobs: components["schemas"]["JobSummary"][];
            name: string;
            "start-time": number;
            status: string;
            timestamps: {
                [key: string]: number;
            };
        };
        ApplicationException: {
            exceptionName: string;
            jobId: string;
            stacktrace: string;
            timestamp: number;
        };
        ApplicationExceptionHistory: {
            entries: components["schemas"]["ApplicationException"][];
        };
        ApplicationExceptions: {
            exceptionHistory: components["schemas"]["ApplicationExceptionHistory"];
        };
        ApplicationRunResponse: {
            applicationid: string;
        };
        ApplicationsOverview: {
            applications: components["schemas"]["ApplicationSummary"][];
        };
        ApplicationSummary: {
            duration: number;
            "end-time": number;
            id: string;
            jobs: {
                [key: string]: number;
            };
            name: string;
            "start-time": number;
            status: string;
        };
        AttemptAccumulators: {
            attempt: number;
            id: string;
            subtask: number;
            "user-accumulators": components["schemas"]["UserAccumulator"][];
        };
        AutoscaledVertex: {
            id: string;
            name: string;
            parallelism: number;
            pendingRecords?: number | null;
            reason: string;
            recommendedParallelism: number;
            utilization: number;
        };
        AutoscalerInfo: {
            enabled: boolean;
            refusal?: string | null;
            status: string;
            vertices: components["schemas"]["AutoscaledVertex"][];
        };
        BundleFile: {
            entry: components["schemas"]["EntryPoint"][];
            id: string;
            jobs?: string[];
            name: string;
            uploaded: number;
        };
        BundleList: {
            address: string;
            files: components["schemas"]["BundleFile"][];
        };
        BundleManifest: {
            capabilities: string[];
            components: {
                [key: string]: components["schemas"]["ManifestComponent"];
            };
            entries: components["schemas"]["EntryPoint"][];
            "granted-capabilities"?: string[];
            name: string;
            options: {
                [key: string]: string;
            };
            program?: boolean;
            version: string;
        };
        BundleUploaded: {
            filename: string;
            status: string;
            warningCodes?: string[];
            warnings?: string[];
        };
        CancelQuery: {
            "keep-checkpoints"?: boolean;
            mode?: string | null;
        };
        CaptureQuery: {
            component?: boolean | null;
            record?: string | null;
        };
        CatalogList: {
            objects: components["schemas"]["CatalogObject"][];
        };
        CatalogObject: {
            kind: components["schemas"]["ObjectKind"];
            name: string;
            statement: string;
            uses: string[];
        };
        CheckpointConfig: {
            aligned_checkpoint_timeout: number;
            changelog_periodic_materialization_interval: number;
            changelog_storage: string;
            checkpoint_storage: string;
            checkpoints_after_tasks_finish: boolean;
            externalization: components["schemas"]["Externalization"];
            interval: number;
            max_concurrent: number;
            min_pause: number;
            mode: string;
            state_backend: string;
            state_changelog_enabled: boolean;
            timeout: number;
            tolerable_failed_checkpoints: number;
            unaligned_checkpoints: boolean;
        };
        CheckpointCounts: {
            completed: number;
            failed: number;
            in_progress: number;
            restored: number;
            total: number;
        };
        CheckpointEntry: {
            alignment_buffered: number;
            checkpoint_type: string;
            checkpointed_size: number;
            className: string;
            discarded?: boolean | null;
            end_to_end_duration: number;
            external_path?: string | null;
            failure_message?: string | null;
            failure_timestamp?: number | null;
            id: number;
            is_savepoint: boolean;
            latest_ack_timestamp: number;
            num_acknowledged_subtasks: number;
            num_subtasks: number;
            persisted_data: number;
            processed_data: number;
            savepointFormat?: string | null;
            state_size: number;
            status: string;
            tasks: {
                [key: string]: components["schemas"]["VertexCheckpoint"];
            };
            trigger_timestamp: number;
        };
        CheckpointOutcome: {
            checkpointId?: number | null;
            failureCause?: components["schemas"]["FailureCause"] | null;
        };
        CheckpointsSummary: {
            alignment_buffered: components["schemas"]["Spread"];
            checkpointed_size: components["schemas"]["Spread"];
            end_to_end_duration: components["schemas"]["Spread"];
            persisted_data: components["schemas"]["Spread"];
            processed_data: components["schemas"]["Spread"];
            state_size: components["schemas"]["Spread"];
        };
        CheckpointStatistics: {
            counts: components["schemas"]["CheckpointCounts"];
            history: components["schemas"]["CheckpointEntry"][];
            latest: components["schemas"]["LatestCheckpoints"];
            summary: components["schemas"]["CheckpointsSummary"];
        };
        CheckpointTriggerRequest: {
            checkpointType?: string | null;
            triggerId?: string | null;
        };
        ChoiceDescription: {
            description: string;
            value: string;
        };
        ClientHeartbeat: {
            expiredTimestamp?: number;
        };
        ClusterConfig: {
            features: components["schemas"]["Features"];
            "flink-revision": string;
            "flink-version": string;
            "refresh-interval": number;
            "timezone-name": string;
            "timezone-offset": number;
        };
        ClusterDeployments: {
            deployments: components["schemas"]["TenantDeployment"][];
            next?: string | null;
        };
        ClusterFailures: {
            failures: components["schemas"]["JobFailure"][];
        };
        ClusterJobs: {
            jobs: components["schemas"]["TenantJob"][];
        };
        ClusterOverview: {
            "flink-commit": string;
            "flink-version": string;
            "jobs-cancelled": number;
            "jobs-failed": number;
            "jobs-finished": number;
            "jobs-running": number;
            "slots-available": number;
            "slots-total": number;
            taskmanagers: number;
        };
        ClusterSummary: {
            heaviest: components["schemas"]["TenantLoad"][];
            jobs: number;
            tenants: number;
            unchecked: number;
            unhealthy: components["schemas"]["TenantDeployment"][];
        };
        ClusterUsage: {
            tenants: components["schemas"]["TenantUsage"][];
            total?: number;
        };
        CodeFile: {
            bytes: number;
            digest: string;
            path: string;
            text?: string | null;
        };
        CollectedResults: {
            end: boolean;
            next: number;
            rows: string[];
        };
        ConfigEntry: {
            key: string;
            value: string;
        };
        ConnectorDescription: {
            description: string;
            kind: string;
            name: string;
            options: components["schemas"]["OptionDescription"][];
        };
        CreatorQuery: {
            "created-by": string;
        };
        DailyUsage: {
            days: components["schemas"]["DayUsage"][];
            tenant: string;
        };
        DataSets: {
            dataSets: unknown[];
        };
        DataWarning: {
            count: number;
            counter: string;
            reason: string;
            remedy: string;
        };
        DayUsage: {
            day: string;
            names: components["schemas"]["NameUsage"][];
            used: components["schemas"]["UsedAmounts"];
        };
        DeclarationPlan: {
            action: string;
            differences: string[];
            from?: string | null;
        };
        DeclarationRequest: {
            version?: components["schemas"]["DeclaredVersion"] | null;
        };
        DeclaredJob: {
            change?: string | null;
            error?: string | null;
            jarId?: string | null;
            jobId?: string | null;
            lastChange?: string | null;
            name: string;
            state?: string | null;
            status?: components["schemas"]["JobStatus"] | null;
            unverified?: string[];
            warningCodes?: string[];
            warnings?: string[];
        };
        DeclaredJobs: {
            jobs: components["schemas"]["DeclaredJob"][];
        };
        DeclaredVersion: {
            allowNonRestoredState?: boolean;
            content?: string | null;
            env?: {
                [key: string]: string;
            };
            flinkConfiguration?: {
                [key: string]: string;
            };
            generation?: number;
            jarId: string;
            parallelism?: number | null;
            programArgsList?: string[];
            rebind?: boolean;
            startFrom?: string | null;
            timeoutMs: number;
        };
        DeploymentChange: {
            action: string;
            differences: string[];
            jobId?: string | null;
            name: string;
            savepoint?: string | null;
            status: components["schemas"]["DeploymentStatus"];
            unverified: string[];
            url: string;
            version?: number | null;
            waitingFor?: string | null;
            warningCodes?: string[];
            warnings: string[];
        };
        DeploymentInfo: {
            cleanup: boolean;
            error?: string | null;
            failure?: string | null;
            jarId?: string | null;
            jobId?: string | null;
            jobStatus?: components["schemas"]["JobStatus"] | null;
            name: string;
            owner?: string | null;
            pendingVersion?: number | null;
            remedyCodes?: string[];
            resting?: boolean;
            savepoint?: string | null;
            status: components["schemas"]["DeploymentStatus"];
            version?: number | null;
            waitingFor?: string | null;
            warningCodes?: string[];
            warnings?: string[];
        };
        DeploymentList: {
            deployments: components["schemas"]["DeploymentInfo"][];
        };
        DeploymentLog: {
            failures: components["schemas"]["JobFailure"][];
            log: string;
        };
        DeploymentName: {
            name: string;
            owner?: string | null;
        };
        /** @enum {string} */
        DeploymentStatus: "changing" | "running" | "restarting" | "paused" | "stopped" | "finished" | "failed" | "removed";
        DeploymentVersion: {
            args: string[];
            current: boolean;
            deployedAt?: number | null;
            deployedBy?: string | null;
            env: {
                [key: string]: string;
            };
            error?: string | null;
            files?: string[] | null;
            generation: number;
            jarDeleted: boolean;
            jarId: string;
            jobIds: string[];
            options: {
                [key: string]: string;
            };
            outcome: components["schemas"]["VersionOutcome"];
            parallelism?: number | null;
            rollbackTo?: number | null;
            unverified: string[];
            version: number;
            warningCodes?: string[];
            warnings?: string[];
        };
        DeploymentVersions: {
            versions: components["schemas"]["DeploymentVersion"][];
        };
        DisposalOutcome: {
            "failure-cause"?: components["schemas"]["FailureCause"] | null;
        };
        DisposalRequest: {
            "savepoint-path": string;
        };
        DurationSpread: {
            async: components["schemas"]["Spread"];
            sync: components["schemas"]["Spread"];
        };
        Empty: Record<string, never>;
        EntryPoint: {
            description?: string | null;
            name: string;
        };
        EnvironmentInfo: {
            classpath: string[];
            jvm: components["schemas"]["JvmInfo"];
        };
        /** @enum {string} */
        ErrorCode: "MR-BAD-REQUEST" | "MR-UNAUTHENTICATED" | "MR-FORBIDDEN" | "MR-NOT-FOUND" | "MR-NO-SUCH-ROUTE" | "MR-REQUEST-TIMEOUT" | "MR-CONFLICT" | "MR-GONE" | "MR-TOO-LARGE" | "MR-MEDIA-TYPE" | "MR-OUT-OF-RANGE" | "MR-CHANGE-FAILED" | "MR-KEY-REUSED" | "MR-RATE-LIMIT" | "MR-OUTCOME-UNKNOWN" | "MR-TRY-AGAIN" | "MR-UNAVAILABLE" | "MR-TRAP" | "MR-GUEST-ERROR" | "MR-DEADLINE" | "MR-MEMORY" | "MR-OUTPUT-LIMIT" | "MR-CONTRACT" | "MR-NON-DETERMINISTIC-GRAPH" | "MR-INVALID-APPLICATION" | "MR-COMPILE" | "MR-CONNECTOR" | "MR-TASKMANAGER-LOST" | "MR-NO-RESOURCES" | "MR-STATE-UNREADABLE" | "MR-CHECKPOINT" | "MR-INTERNAL" | "MR-STORAGE" | "MR-QUOTA" | "MR-FAILED-RECORDS" | "MR-BUNDLE-TOO-LARGE" | "MR-BUNDLE-NOT-A-BUNDLE" | "MR-BUNDLE-BROKEN-ZIP" | "MR-BUNDLE-PATH" | "MR-BUNDLE-ENTRY" | "MR-BUNDLE-ZIP-BOMB" | "MR-BUNDLE-MANIFEST" | "MR-BUNDLE-COMPONENTS" | "MR-BUNDLE-NOT-A-COMPONENT";
        Errors: {
            code?: components["schemas"]["ErrorCode"] | null;
            errors: string[];
        };
        ExceptionEntry: {
            concurrentExceptions?: components["schemas"]["ExceptionEntry"][];
            endpoint?: string | null;
            exceptionName: string;
            failureLabels: {
                [key: string]: string;
            };
            firstTimestamp?: number;
            occurrences?: number;
            remedyCodes?: string[];
            stacktrace: string;
            taskManagerId?: string | null;
            taskName?: string | null;
            timestamp: number;
        };
        ExceptionHistory: {
            entries: components["schemas"]["ExceptionEntry"][];
            truncated: boolean;
        };
        ExceptionsQuery: {
            failureLabelFilter?: string | null;
            maxExceptions?: number | null;
        };
        ExecutionConfig: {
            "job-parallelism": number;
            "object-reuse-mode": boolean;
            "restart-strategy": string;
            "user-config": {
                [key: string]: string;
            };
        };
        ExecutionResult: {
            "job-execution-result"?: components["schemas"]["JobResult"] | null;
            status: components["schemas"]["OperationState"];
        };
        /** @enum {string} */
        ExecutionState: "CREATED" | "SCHEDULED" | "DEPLOYING" | "INITIALIZING" | "RUNNING" | "FINISHED" | "CANCELING" | "CANCELED" | "FAILED" | "RECONCILING";
        ExportQuery: {
            operator?: string;
        };
        Externalization: {
            delete_on_cancellation: boolean;
            enabled: boolean;
        };
        FailedRecord: {
            code: string;
            error: string;
            failedAt: number;
            format: string;
            id: string;
            input?: components["schemas"]["RecordContent"] | null;
            job: string;
            key?: string | null;
            operator: string;
            origin?: string | null;
            printable?: string | null;
            readAgain?: boolean;
            record: string;
            skipped: boolean;
            stack: string[];
            subtask: number;
            timestamp?: number | null;
            truncated: boolean;
            uid: string;
        };
        FailedRecords: {
            records: components["schemas"]["FailedRecord"][];
            total: number;
        };
        FailureCause: {
            class: string;
            "stack-trace": string;
        };
        Features: {
            "web-cancel": boolean;
            "web-history": boolean;
            "web-rescale": boolean;
            "web-submit": boolean;
        };
        FileInfo: {
            bytes: number;
            "is-folder": boolean;
            "modified-at": number;
            path: string;
        };
        FileList: {
            files: components["schemas"]["FileInfo"][];
            more: boolean;
        };
        FlameGraph: {
            data?: components["schemas"]["FlameNode"] | null;
            endTimestamp: number;
        };
        FlameNode: {
            children: components["schemas"]["FlameNode"][];
            name: string;
            value: number;
        };
        FlameQuery: {
            subtaskindex?: number | null;
            type?: string | null;
        };
        GroupInfo: {
            "answered-by": number;
            "applied-index"?: number | null;
            "cluster-version"?: number;
            "last-log-index"?: number | null;
            leader?: number | null;
            members: components["schemas"]["MemberInfo"][];
            "newest-version"?: number;
            term: number;
        };
        Hardware: {
            cpuCores: number;
            freeMemory: number;
            managedMemory: number;
            physicalMemory: number;
        };
        HealthQuery: {
            unhealthy?: boolean;
        };
        InstallQuery: {
            "sdk-version"?: string | null;
        };
        IoFigures: {
            "accumulated-backpressured-time": number;
            "accumulated-busy-time": number;
            "accumulated-idle-time": number;
            "read-bytes": number;
            "read-bytes-complete": boolean;
            "read-records": number;
            "read-records-complete": boolean;
            "write-bytes": number;
            "write-bytes-complete": boolean;
            "write-records": number;
            "write-records-complete": boolean;
        };
        JobAccumulators: {
            "data-warnings"?: components["schemas"]["DataWarning"][];
            "job-accumulators": unknown[];
            "mirrored-tables"?: components["schemas"]["MirroredTable"][];
            "serialized-user-task-accumulators": {
                [key: string]: string;
            };
            "user-task-accumulators": components["schemas"]["UserAccumulator"][];
        };
        JobConfig: {
            capabilities?: string[];
            env?: {
                [key: string]: string;
            };
            "execution-config": components["schemas"]["ExecutionConfig"];
            "granted-capabilities"?: string[];
            "graph-name"?: string | null;
            jid: string;
            name: string;
            "program-args-list"?: string[];
        };
        JobDetails: {
            "application-id": string;
            deployment?: components["schemas"]["DeploymentName"] | null;
            duration: number;
            "end-time": number;
            "ended-on-request"?: boolean;
            isStoppable: boolean;
            "jar-id"?: string | null;
            jid: string;
            "job-type": string;
            maxParallelism: number;
            name: string;
            now: number;
            "pending-operators": number;
            plan: components["schemas"]["JobPlan"];
            schedulerType: string;
            "start-time": number;
            state: components["schemas"]["JobStatus"];
            "status-counts": {
                [key: string]: number;
            };
            timestamps: {
                [key: string]: number;
            };
            vertices: components["schemas"]["VertexSummary"][];
            "waiting-for"?: string | null;
        };
        JobExceptions: {
            exceptionHistory: components["schemas"]["ExceptionHistory"];
        };
        JobFailure: {
            code: string;
            jid: string;
            "job-name": string;
            message: string;
            tenant: string;
            timestamp: number;
        };
        JobIdWithStatus: {
            id: string;
            status: components["schemas"]["JobStatus"];
        };
        JobList: {
            jobs: components["schemas"]["JobIdWithStatus"][];
        };
        JobLog: {
            log: string;
        };
        JobPlan: {
            jid: string;
            name: string;
            nodes: components["schemas"]["PlanNode"][];
            type: string;
        };
        JobQuery: {
            includeSerializedValue?: boolean;
        };
        JobResult: {
            "accumulator-results": {
                [key: string]: string;
            };
            "application-id": string;
            "application-status": string;
            "end-time": number;
            "failure-cause"?: components["schemas"]["FailureCause"] | null;
            id: string;
            name: string;
            "net-runtime": number;
            "start-time": number;
        };
        JobsOverview: {
            jobs: components["schemas"]["JobSummary"][];
        };
        /** @enum {string} */
        JobStatus: "INITIALIZING" | "CREATED" | "RUNNING" | "FAILING" | "FAILED" | "CANCELLING" | "CANCELED" | "FINISHED" | "RESTARTING" | "SUSPENDED" | "RECONCILING";
        JobStatusInfo: {
            status: components["schemas"]["JobStatus"];
        };
        JobSummary: {
            duration: number;
            "end-time": number;
            "ended-on-request"?: boolean;
            jid: string;
            jobType: string;
            "last-modification": number;
            name: string;
            "pending-operators": number;
            schedulerType: string;
            "start-time": number;
            state: components["schemas"]["JobStatus"];
            tasks: components["schemas"]["TaskCounts"];
        };
        JobUsage: {
            jid: string;
            name: string;
            used: components["schemas"]["UsedAmounts"];
        };
        JsonText: unknown;
        JvmInfo: {
            arch: string;
            options: string[];
            version: string;
        };
        KeySize: {
            bytes: number;
            entries: number;
            key: components["schemas"]["JsonText"];
        };
        LatestCheckpoints: {
            completed?: components["schemas"]["CheckpointEntry"] | null;
            failed?: components["schemas"]["CheckpointEntry"] | null;
            restored?: components["schemas"]["RestoredCheckpoint"] | null;
            savepoint?: components["schemas"]["CheckpointEntry"] | null;
        };
        LatestRescales: {
            completed?: components["schemas"]["RescaleDetails"] | null;
            failed?: components["schemas"]["RescaleDetails"] | null;
            ignored?: components["schemas"]["RescaleDetails"] | null;
        };
        ListQuery: {
            after?: string;
            hidden?: boolean;
            recursive?: boolean;
        };
        ListQuery2: {
            from?: number | null;
            limit?: number | null;
        };
        LogInfo: {
            mtime: number;
            name: string;
            size: number;
        };
        LogList: {
            logs: components["schemas"]["LogInfo"][];
        };
        LogQuery: {
            subtask?: number | null;
            vertex?: string | null;
        };
        LogUrl: {
            url: string;
        };
        ManifestComponent: {
            "call-deadline-ms"?: number | null;
            digest: string;
            "memory-bytes"?: number | null;
            runtime?: string | null;
        };
        MemberInfo: {
            health?: components["schemas"]["ProcessHealth"] | null;
            id: number;
            lag?: number | null;
            "last-answer-ms"?: number | null;
            reachable?: boolean | null;
            rest: string;
            role: string;
            rpc: string;
        };
        MemoryConfiguration: {
            frameworkHeap: number;
            frameworkOffHeap: number;
            jvmMetaspace: number;
            jvmOverhead: number;
            managedMemory: number;
            networkMemory: number;
            taskHeap: number;
            taskOffHeap: number;
            totalFlinkMemory: number;
            totalProcessMemory: number;
        };
        Metric: {
            id: string;
            value?: string | null;
        };
        MetricsQuery: {
            get?: string | null;
        };
        MirrorChange: {
            addTables?: string[];
            dropTables?: string[];
            exclude?: string[];
            excludeColumns?: string[];
            forgetRenames?: boolean;
            from?: string | null;
            include?: string[];
            includeColumns?: string[];
            options?: {
                [key: string]: string | null;
            };
            overwrite?: boolean;
            resync?: string[];
            sink?: {
                [key: string]: unknown;
            };
            source?: {
                [key: string]: unknown;
            };
            to?: string | null;
        };
        MirrorDefinition: {
            exclude?: string[];
            excludeColumns?: string[];
            from: string;
            options?: {
                [key: string]: string;
            };
            sink?: {
                [key: string]: unknown;
            };
            source?: {
                [key: string]: unknown;
            };
            tables?: string[];
            to: string;
        };
        /** @enum {string} */
        MirroredState: "snapshotting" | "streaming" | "paused";
        MirroredTable: {
            detail: string;
            name: string;
            state: components["schemas"]["MirroredState"];
        };
        MirrorInfo: {
            appliedAs?: string | null;
            change?: string | null;
            definition?: components["schemas"]["MirrorDefinition"] | null;
            error?: string | null;
            failure?: string | null;
            jobId?: string | null;
            jobStatus?: components["schemas"]["JobStatus"] | null;
            lagMs?: number | null;
            lastChange?: string | null;
            name: string;
            retainedWalBytes?: number | null;
            savepoint?: string | null;
            status: components["schemas"]["DeploymentStatus"];
            tables: components["schemas"]["MirroredTable"][];
            targetUnavailableMs?: number | null;
            warningCodes?: string[];
            warnings: string[];
        };
        MirrorList: {
            mirrors: components["schemas"]["MirrorInfo"][];
        };
        MirrorResync: {
            tables: string[];
        };
        MirrorStart: {
            overwrite?: boolean;
            "start-from"?: string | null;
        };
        MonthUsage: {
            month: string;
            used: components["schemas"]["UsedAmounts"];
        };
        NameUsage: {
            name: string;
            used: components["schemas"]["UsedAmounts"];
        };
        NewAddresses: {
            rest: string;
            rpc: string;
        };
        NewMember: {
            id: number;
            rest: string;
            rpc: string;
        };
        NewTenant: {
            name: string;
            quotas?: {
                [key: string]: number | null;
            };
        };
        NewToken: {
            "expires-in-seconds"?: number | null;
            name?: string;
            /** @enum {string|null} */
            role?: "viewer" | "operator" | "developer" | "admin" | null;
            stream?: string | null;
        };
        /** @enum {string} */
        ObjectKind: "table" | "materialized-table" | "view" | "function";
        OperationState: {
            id: string;
        };
        OperationStatus_for_CheckpointOutcome: {
            operation?: components["schemas"]["CheckpointOutcome"] | null;
            status: components["schemas"]["OperationState"];
        };
        OperationStatus_for_DisposalOutcome: {
            operation?: components["schemas"]["DisposalOutcome"] | null;
            status: components["schemas"]["OperationState"];
        };
        OperationStatus_for_SavepointOutcome: {
            operation?: components["schemas"]["SavepointOutcome"] | null;
            status: components["schemas"]["OperationState"];
        };
        OperationStatus_for_UpgradeOutcome: {
            operation?: components["schemas"]["UpgradeOutcome"] | null;
            status: components["schemas"]["OperationState"];
        };
        /** @enum {string} */
        OperatorKind: "native" | "wasm";
        OptionDescription: {
            choices: components["schemas"]["ChoiceDescription"][];
            default?: string | null;
            description: string;
            kind: string;
            name: string;
            required: boolean;
        };
        OutputDifference: {
            added: string[];
            removed: string[];
            sink: string;
            unchanged: number;
        };
        OwnerQuery: {
            owner?: string | null;
        };
        PageQuery: {
            limit?: number | null;
            offset?: number;
            search?: string;
        };
        ParallelismRange: {
            lowerBound: number;
            upperBound: number;
        };
        PeekedRecord: {
            format: string;
            key?: string | null;
            printable?: string | null;
            printableKey?: string | null;
            subtask: number;
            timestamp?: number | null;
            value: string;
        };
        PeekedRecords: {
            records: components["schemas"]["PeekedRecord"][];
            truncated: boolean;
        };
        PeekQuery: {
            limit?: number | null;
            output?: string | null;
        };
        PendingAnswer: {
            first: number;
            message: string;
            next: number;
            repeated: boolean;
            url: string;
        };
        PlanChain: {
            max_parallelism: number;
            operators: components["schemas"]["PlanOperator"][];
            slot_sharing_group: string;
        };
        PlanInput: {
            exchange: string;
            id: string;
            num: number;
            ship_strategy: string;
        };
        PlanNode: {
            description: string;
            id: string;
            inputs?: components["schemas"]["PlanInput"][];
            millrace?: components["schemas"]["PlanChain"];
            operator: string;
            operator_strategy: string;
            optimizer_properties: components["schemas"]["Empty"];
            parallelism: number;
        };
        PlanOperator: {
            component?: string | null;
            destination?: string | null;
            kind: components["schemas"]["OperatorKind"];
            name: string;
            origin?: string | null;
            segment: number;
            uid: string;
        };
        PlanRequest: {
            entryClass?: string | null;
            env?: {
                [key: string]: string;
            };
            flinkConfiguration?: {
                [key: string]: string;
            } | null;
            jobId?: string | null;
            parallelism?: number | null;
            programArgs?: string | null;
            programArgsList?: string[] | null;
        };
        PlanResponse: {
            plan: components["schemas"]["JobPlan"];
        };
        /** @enum {string} */
        PreviewVerdict: "same" | "different" | "fails" | "unchecked";
        ProcessHealth: {
            "clock-skew-ms"?: number | null;
            problems: string[];
            "reaches-storage": boolean;
            unreachable: string[];
        };
        ProfileList: {
            profilingList: unknown[];
        };
        ProviderCode: {
            code: string;
            "redirect-uri": string;
            verifier: string;
        };
        ProviderInfo: {
            enabled: boolean;
        };
        ProviderRedirect: {
            state: string;
            url: string;
            verifier: string;
        };
        ProviderSignIn: {
            "redirect-uri": string;
        };
        Quantile: number | string;
        QuotaList: {
            grants: components["schemas"]["TenantGrants"];
            quotas: components["schemas"]["QuotaUse"][];
        };
        QuotaUse: {
            description: string;
            "is-bytes": boolean;
            limit?: number | null;
            /** @enum {string} */
            quota: "jobs" | "bundles" | "parallelism" | "weight" | "slots" | "instances" | "instance-memory" | "memory" | "bundle-bytes" | "checkpoint-bytes" | "log-lines" | "uploads" | "processor-percent" | "state-bytes" | "savepoint-bytes" | "file-bytes" | "streams" | "stream-bytes" | "requests";
            used?: number | null;
        };
        ReadQuery: {
            equals?: string | null;
            follow?: boolean;
            from?: number | null;
            limit?: number | null;
            match?: string | null;
        };
        ReadQuery2: {
            follow?: boolean;
            key?: string | null;
            keys?: string | null;
        };
        RecordContent: {
            format: string;
            printable?: string | null;
            record: string;
        };
        RemovalQuery: {
            forget?: boolean;
        };
        RemovedTenant: {
            name: string;
            purged: boolean;
            "removed-at": number;
        };
        RemoveQuery: {
            purge?: boolean;
        };
        RemoveQuery2: {
            recursive?: boolean;
        };
        RescaleConfig: {
            executingCooldownTimeoutInMillis: number;
            executingResourceStabilizationTimeoutInMillis: number;
            maximumDelayForTriggeringRescaleInMillis: number;
            rescaleHistoryMax: number;
            rescaleOnFailedCheckpointCount?: number | null;
            schedulerExecutionMode?: string | null;
            slotIdleTimeoutInMillis?: number | null;
            submissionResourceStabilizationTimeoutInMillis: number;
            submissionResourceWaitTimeoutInMillis: number;
        };
        RescaleCounts: {
            completed: number;
            failed: number;
            ignored: number;
            inProgress: number;
        };
        RescaleDetails: {
            endTimestampInMillis?: number | null;
            reason?: string | null;
            rescaleAttemptId: number;
            rescaleUuid: string;
            resourceRequirementsUuid: string;
            schedulerStates: components["schemas"]["SchedulerStateSpan"][];
            slots: {
                [key: string]: components["schemas"]["RescaledSlots"];
            };
            startTimestampInMillis: number;
            terminalState?: string | null;
            terminatedReason?: string | null;
            triggerCause: string;
            vertices: {
                [key: string]: components["schemas"]["RescaledVertex"];
            };
        };
        RescaledSlots: {
            acquiredResourceProfile: components["schemas"]["Resource"];
            desiredSlots: number;
            minimalRequiredSlots: number;
            postRescaleSlots?: number | null;
            preRescaleSlots?: number | null;
            requestResourceProfile: components["schemas"]["Resource"];
            slotSharingGroupId: string;
            slotSharingGroupName: string;
        };
        RescaledVertex: {
            desiredParallelism: number;
            jobVertexId: string;
            jobVertexName: string;
            postRescaleParallelism?: number | null;
            preRescaleParallelism?: number | null;
            slotSharingGroupId: string;
            slotSharingGroupName: string;
            sufficientParallelism: number;
        };
        RescaleQuery: {
            parallelism?: number | null;
        };
        RescalesOverview: {
            latest: components["schemas"]["LatestRescales"];
            rescalesCounts: components["schemas"]["RescaleCounts"];
        };
        RescalesSummary: {
            completedRescalesDurationStatsInMillis: components["schemas"]["Spread"];
            failedRescalesDurationStatsInMillis: components["schemas"]["Spread"];
            ignoredRescalesDurationStatsInMillis: components["schemas"]["Spread"];
            rescalesCounts: components["schemas"]["RescaleCounts"];
            rescalesDurationStatsInMillis: components["schemas"]["Spread"];
        };
        Resource: {
            cpuCores: number;
            extendedResources: {
                [key: string]: number;
            };
            managedMemory: number;
            networkMemory: number;
            taskHeapMemory: number;
            taskOffHeapMemory: number;
        };
        RestoredCheckpoint: {
            external_path?: string | null;
            id: number;
            is_savepoint: boolean;
            restore_timestamp: number;
        };
        ResultsQuery: {
            from?: number | null;
            oldest?: boolean;
            "wait-ms"?: number | null;
        };
        RevokeQuery: {
            cascade?: boolean;
        };
        RollbackRequest: {
            allowNonRestoredState?: boolean | null;
            version?: number | null;
        };
        RunQuery: {
            allowNonRestoredState?: boolean | null;
            "entry-class"?: string | null;
            parallelism?: number | null;
            "program-args"?: string | null;
            programArg?: string | null;
            savepointPath?: string | null;
        };
        RunRequest: {
            allowNonRestoredState?: boolean | null;
            applicationId?: string | null;
            claimMode?: string | null;
            entryClass?: string | null;
            env?: {
                [key: string]: string;
            };
            flinkConfiguration?: {
                [key: string]: string;
            } | null;
            jobId?: string | null;
            parallelism?: number | null;
            programArgs?: string | null;
            programArgsList?: string[] | null;
            restoreMode?: string | null;
            savepointPath?: string | null;
        };
        RunResponse: {
            applicationId: string;
            jobid: string;
            warningCodes?: string[];
            warnings?: string[];
        };
        RuntimeInfo: {
            current: boolean;
            digest: string;
            language: string;
            "sdk-version": string;
            shipped: boolean;
            "size-bytes": number;
        };
        RuntimeList: {
            runtimes: components["schemas"]["RuntimeInfo"][];
        };
        SavepointInfo: {
            bytes: number;
            "created-at": number;
            "expires-at"?: number | null;
            id: string;
            "is-checkpoint": boolean;
            job?: string | null;
            "job-name"?: string | null;
            location: string;
        };
        SavepointList: {
            savepoints: components["schemas"]["SavepointInfo"][];
        };
        SavepointOutcome: {
            "failure-cause"?: components["schemas"]["FailureCause"] | null;
            location?: string | null;
        };
        SavepointTriggerRequest: {
            "cancel-job"?: boolean | null;
            formatType?: string | null;
            "target-directory"?: string | null;
            triggerId?: string | null;
        };
        SchedulerStateSpan: {
            durationInMillis?: number | null;
            enterTimestampInMillis: number;
            leaveTimestampInMillis?: number | null;
            state: string;
            stringifiedException?: string | null;
        };
        SecretInfo: {
            name: string;
            "updated-at": number;
        };
        SecretList: {
            enabled: boolean;
            secrets: components["schemas"]["SecretInfo"][];
        };
        SecretStored: {
            outdatedDeployments?: components["schemas"]["DeploymentName"][];
        };
        SessionInfo: {
            authentication: boolean;
            /** @enum {string} */
            role: "viewer" | "operator" | "developer" | "admin";
            tenant: string;
        };
        SignIn: {
            token: string;
        };
        SinkOutput: {
            count: number;
            records: string[];
            sink: string;
        };
        SourceSample: {
            count: number;
            records: string[];
            source: string;
        };
        Spread: {
            avg: number;
            max: number;
            min: number;
            p50: components["schemas"]["Quantile"];
            p90: components["schemas"]["Quantile"];
            p95: components["schemas"]["Quantile"];
            p99: components["schemas"]["Quantile"];
            p999: components["schemas"]["Quantile"];
        };
        SqlChanges: {
            changes: string[];
            end: boolean;
            next: number;
        };
        SqlColumn: {
            name: string;
            type: string;
        };
        SqlDescription: {
            bounded: boolean;
            "changes-catalog"?: boolean;
            columns: components["schemas"]["SqlColumn"][];
            declarations?: string | null;
            error?: components["schemas"]["SqlError"] | null;
            limit?: number | null;
            options: {
                [key: string]: string;
            };
            order: components["schemas"]["SqlOrder"][];
            outcome: components["schemas"]["SqlOutcome"];
            plan: string;
            rows: string[][];
            "sort-types"?: string[];
            statements?: string[];
            unfinished?: boolean;
            updating: boolean;
            warnings?: string[];
        };
        SqlError: {
            column: number;
            excerpt: string;
            file: string;
            line: number;
            message: string;
        };
        SqlOrder: {
            column: number;
            descending: boolean;
            "nulls-first": boolean;
        };
        /** @enum {string} */
        SqlOutcome: "error" | "declared" | "catalog" | "answer" | "query" | "insert";
        SqlRequest: {
            declarations?: string | null;
            folder?: string | null;
            functions?: string | null;
            "idle-timeout-ms"?: number | null;
            jobid?: string | null;
            name?: string | null;
            options?: {
                [key: string]: string;
            } | null;
            parallelism?: number | null;
            statement: string;
            variables?: {
                [key: string]: string;
            } | null;
        };
        SqlResult: {
            columns: components["schemas"]["SqlColumn"][];
            rows: components["schemas"]["JsonText"][];
            warnings?: string[];
        };
        SqlStarted: {
            description: components["schemas"]["SqlDescription"];
            jobid?: string | null;
            rows?: string[] | null;
            warnings: string[];
        };
        StatefulOperator: {
            bytes: number;
            states: string[];
            uid: string;
        };
        StateQuery: {
            key?: string | null;
            limit?: number | null;
            operator?: string | null;
        };
        StateReport: {
            checkpoint: number;
            key?: components["schemas"]["JsonText"] | null;
            keyCount?: number | null;
            keys?: components["schemas"]["KeySize"][] | null;
            operators?: components["schemas"]["StatefulOperator"][] | null;
            states?: {
                [key: string]: components["schemas"]["JsonText"];
            } | null;
            takenAt: number;
            timers?: components["schemas"]["JsonText"][] | null;
            truncated: boolean;
        };
        StopRequest: {
            drain?: boolean | null;
            formatType?: string | null;
            targetDirectory?: string | null;
            triggerId?: string | null;
        };
        /** @enum {string} */
        StreamFormat: "text" | "json";
        StreamInfo: {
            bytes: number;
            "created-at": number;
            error?: string | null;
            first: number;
            format?: components["schemas"]["StreamFormat"];
            headers?: string[] | null;
            "key-header"?: string | null;
            name: string;
            next: number;
            "retention-ms": number;
        };
        StreamList: {
            streams: components["schemas"]["StreamInfo"][];
        };
        StreamSettings: {
            format?: components["schemas"]["StreamFormat"] | null;
            headers?: string[] | null;
            "key-header"?: string | null;
            "retention-ms"?: number | null;
        };
        SubtaskAccumulators: {
            attempt: number;
            endpoint: string;
            subtask: number;
            "user-accumulators": components["schemas"]["UserAccumulator"][];
        };
        SubtaskAlignment: {
            buffered: number;
            duration: number;
            persisted: number;
            processed: number;
        };
        SubtaskAttempts: {
            attempts: components["schemas"]["SubtaskDetails"][];
        };
        SubtaskBackpressure: {
            "backpressure-level": string;
            backpressureLevel: string;
            busyRatio: number;
            idleRatio: number;
            ratio: number;
            subtask: number;
        };
        SubtaskCheckpoint: {
            aborted: boolean;
            ack_timestamp: number;
            alignment: components["schemas"]["SubtaskAlignment"];
            checkpoint: components["schemas"]["SubtaskDurations"];
            checkpointed_size: number;
            /** @constant */
            className: "completed";
            end_to_end_duration: number;
            index: number;
            start_delay: number;
            state_size: number;
            status: string;
            unaligned_checkpoint: boolean;
        } | {
            /** @constant */
            className: "pending";
            index: number;
            status: string;
        };
        SubtaskDetails: {
            attempt: number;
            duration: number;
            "end-time": number;
            endpoint: string;
            metrics: components["schemas"]["IoFigures"];
            start_time: number;
            "start-time": number;
            status: components["schemas"]["ExecutionState"];
            "status-duration": {
                [key: string]: number;
            };
            subtask: number;
            "taskmanager-id": string;
        };
        SubtaskDurations: {
            async: number;
            sync: number;
        };
        SubtasksAccumulators: {
            id: string;
            parallelism: number;
            subtasks: components["schemas"]["SubtaskAccumulators"][];
        };
        SubtasksSummary: {
            alignment: components["schemas"]["AlignmentSpread"];
            checkpoint_duration: components["schemas"]["DurationSpread"];
            checkpointed_size: components["schemas"]["Spread"];
            end_to_end_duration: components["schemas"]["Spread"];
            start_delay: components["schemas"]["Spread"];
            state_size: components["schemas"]["Spread"];
        };
        SubtaskTimes: {
            duration: number;
            endpoint: string;
            subtask: number;
            timestamps: {
                [key: string]: number;
            };
        };
        TableChange: {
            held: boolean;
            job: components["schemas"]["TableJob"];
            status: components["schemas"]["TableStatus"];
        };
        TableInfo: {
            change?: components["schemas"]["TableChange"] | null;
            columns: components["schemas"]["SqlColumn"][];
            "data-warnings"?: components["schemas"]["DataWarning"][] | null;
            job: components["schemas"]["TableJob"];
            key: string[];
            "lag-ms"?: number | null;
            "missing-input"?: string | null;
            name: string;
            "skipped-records"?: number | null;
            status: components["schemas"]["TableStatus"];
            suspended: boolean;
            "warning-codes"?: string[];
            warnings?: string[];
        };
        TableJob: {
            checkpoint?: number | null;
            "completed-at"?: number | null;
            error?: string | null;
            jobid?: string | null;
            status?: components["schemas"]["JobStatus"] | null;
        };
        TableList: {
            tables: components["schemas"]["TableInfo"][];
        };
        /** @enum {string} */
        TableStatus: "current" | "backfilling" | "stale" | "waiting" | "failed" | "suspended" | "finished";
        TaskCounts: {
            canceled: number;
            canceling: number;
            created: number;
            deploying: number;
            failed: number;
            finished: number;
            initializing: number;
            reconciling: number;
            running: number;
            scheduled: number;
            total: number;
        };
        TaskManagerDetails: {
            allocatedSlots: components["schemas"]["AllocatedSlot"][];
            assignedTasks: number;
            dataPort: number;
            draining?: boolean;
            freeResource: components["schemas"]["Resource"];
            freeSlots: number;
            hardware: components["schemas"]["Hardware"];
            health?: components["schemas"]["ProcessHealth"] | null;
            id: string;
            jmxPort: number;
            memoryConfiguration: components["schemas"]["MemoryConfiguration"];
            metrics: components["schemas"]["TaskManagerFigures"];
            path: string;
            slotsNumber: number;
            timeSinceLastHeartbeat: number;
            totalResource: components["schemas"]["Resource"];
            usedSlots?: number;
        };
        TaskManagerFigures: {
            directCount: number;
            directMax: number;
            directUsed: number;
            garbageCollectors: unknown[];
            heapCommitted: number;
            heapMax: number;
            heapUsed: number;
            mappedCount: number;
            mappedMax: number;
            mappedUsed: number;
            nettyShuffleMemoryAvailable: number;
            nettyShuffleMemorySegmentsAvailable: number;
            nettyShuffleMemorySegmentsTotal: number;
            nettyShuffleMemorySegmentsUsed: number;
            nettyShuffleMemoryTotal: number;
            nettyShuffleMemoryUsed: number;
            nonHeapCommitted: number;
            nonHeapMax: number;
            nonHeapUsed: number;
        };
        TaskManagerInfo: {
            assignedTasks: number;
            dataPort: number;
            draining?: boolean;
            freeResource: components["schemas"]["Resource"];
            freeSlots: number;
            hardware: components["schemas"]["Hardware"];
            health?: components["schemas"]["ProcessHealth"] | null;
            id: string;
            jmxPort: number;
            memoryConfiguration: components["schemas"]["MemoryConfiguration"];
            path: string;
            slotsNumber: number;
            timeSinceLastHeartbeat: number;
            totalResource: components["schemas"]["Resource"];
        };
        TaskManagerList: {
            taskmanagers: components["schemas"]["TaskManagerInfo"][];
        };
        TenantChange: {
            "resume-jobs"?: boolean;
            suspended: boolean;
        };
        TenantChanged: {
            resumed?: string[];
        };
        TenantDeployment: {
            deployment: components["schemas"]["DeploymentInfo"];
            tenant: string;
        };
        TenantGrants: {
            env?: string[];
            http?: string[];
            kafka?: string[];
            other?: string[];
        };
        TenantInfo: {
            grants: components["schemas"]["TenantGrants"];
            jobs: number;
            name: string;
            quotas: {
                [key: string]: number;
            };
            suspended?: boolean;
        };
        TenantJob: {
            job: components["schemas"]["JobSummary"];
            "task-managers"?: string[];
            tenant: string;
        };
        TenantList: {
            removed?: components["schemas"]["RemovedTenant"][];
            tenants: components["schemas"]["TenantInfo"][];
            total?: number;
        };
        TenantLoad: {
            jobs: number;
            tenant: string;
            used: components["schemas"]["UsedAmounts"];
        };
        TenantRemoval: {
            warnings?: string[];
        };
        TenantUsage: {
            jobs: components["schemas"]["JobUsage"][];
            months: components["schemas"]["MonthUsage"][];
            "removed-at"?: number | null;
            tenant: string;
        };
        TestResult: {
            cpuMs: number;
            errors: string[];
            log: string[];
            notes: string[];
            output: components["schemas"]["SinkOutput"][];
            passed: boolean;
        };
        ThreadDump: {
            threadInfos: components["schemas"]["ThreadInfo"][];
        };
        ThreadInfo: {
            stringifiedThreadInfo: string;
            threadName: string;
        };
        TokenCreated: {
            "created-at": number;
            "created-by"?: string | null;
            "expires-at"?: number | null;
            id: string;
            name: string;
            /** @enum {string} */
            role: "viewer" | "operator" | "developer" | "admin";
            stream?: string | null;
            tenant: string;
            token: string;
        };
        TokenInfo: {
            "created-at": number;
            "created-by"?: string | null;
            "expires-at"?: number | null;
            id: string;
            name: string;
            /** @enum {string} */
            role: "viewer" | "operator" | "developer" | "admin";
            stream?: string | null;
            tenant: string;
        };
        TokenList: {
            tokens: components["schemas"]["TokenInfo"][];
        };
        TokensRevoked: {
            revoked?: string[];
        };
        TriggerResponse: {
            "request-id": string;
        };
        UpgradeOutcome: {
            checkpointId?: number | null;
            failureCause?: components["schemas"]["FailureCause"] | null;
            jobId?: string | null;
            location?: string | null;
            mode?: string | null;
            reason?: string | null;
            unrestoredState?: string | null;
            unverified?: string[];
        };
        UpgradeRequest: {
            allowNonRestoredState?: boolean | null;
            env?: {
                [key: string]: string;
            } | null;
            flinkConfiguration?: {
                [key: string]: string;
            } | null;
            fromCheckpoint?: boolean | null;
            jarId: string;
            mayRestart?: boolean | null;
            parallelism?: number | null;
            programArgsList?: string[] | null;
            targetDirectory?: string | null;
            timeoutMs?: number | null;
            triggerId?: string | null;
        };
        UploadQuery: {
            job?: string | null;
            rebind?: boolean;
        };
        UsedAmounts: {
            bytes: number;
            "compile-processor-seconds"?: number;
            "compile-seconds"?: number;
            "file-gib-hours"?: number;
            "host-processor-seconds"?: number;
            "live-state-gib-hours"?: number;
            "memory-gib-hours": number;
            "processor-seconds": number;
            records: number;
            "savepoint-gib-hours"?: number;
            "slot-seconds"?: number;
            "state-gib-hours": number;
            "storage-writes"?: number;
            "stream-gib-hours"?: number;
        };
        UserAccumulator: {
            name: string;
            type: string;
            value: string;
        };
        VersionCode: {
            compiledDigest: string;
            editable: boolean;
            files: components["schemas"]["CodeFile"][];
            omittedFiles: number;
        };
        /** @enum {string} */
        VersionOutcome: "pending" | "succeeded" | "rejected" | "rolled-back" | "failed";
        VersionPreview: {
            differences: components["schemas"]["OutputDifference"][];
            new: components["schemas"]["TestResult"];
            notes: string[];
            running: components["schemas"]["TestResult"];
            sample: components["schemas"]["SourceSample"][];
            verdict: components["schemas"]["PreviewVerdict"];
        };
        VertexAccumulators: {
            id: string;
            "user-accumulators": components["schemas"]["UserAccumulator"][];
        };
        VertexBackpressure: {
            "backpressure-level"?: string | null;
            backpressureLevel?: string | null;
            "end-timestamp"?: number | null;
            status: string;
            subtasks?: components["schemas"]["SubtaskBackpressure"][] | null;
        };
        VertexCheckpoint: {
            alignment_buffered: number;
            checkpointed_size: number;
            end_to_end_duration: number;
            id: number;
            latest_ack_timestamp: number;
            num_acknowledged_subtasks: number;
            num_subtasks: number;
            persisted_data: number;
            processed_data: number;
            state_size: number;
            status: string;
        };
        VertexCheckpointDetails: {
            alignment_buffered: number;
            checkpointed_size: number;
            end_to_end_duration: number;
            id: number;
            latest_ack_timestamp: number;
            num_acknowledged_subtasks: number;
            num_subtasks: number;
            persisted_data: number;
            processed_data: number;
            state_size: number;
            status: string;
            subtasks: components["schemas"]["SubtaskCheckpoint"][];
            summary: components["schemas"]["SubtasksSummary"];
        };
        VertexDetails: {
            aggregated: components["schemas"]["VertexFigures"];
            id: string;
            maxParallelism: number;
            name: string;
            now: number;
            parallelism: number;
            subtasks: components["schemas"]["SubtaskDetails"][];
        };
        VertexFigures: {
            metrics: {
                [key: string]: components["schemas"]["Aggregate"];
            };
            "status-duration": {
                [key: string]: components["schemas"]["Aggregate"];
            };
        };
        VertexRequirements: {
            parallelism: components["schemas"]["ParallelismRange"];
        };
        VertexSubtaskTimes: {
            id: string;
            name: string;
            now: number;
            subtasks: components["schemas"]["SubtaskTimes"][];
        };
        VertexSummary: {
            "desired-parallelism"?: number | null;
            duration: number;
            "end-time": number;
            id: string;
            maxParallelism: number;
            metrics: components["schemas"]["IoFigures"];
            name: string;
            parallelism: number;
            slotSharingGroupId: string;
            "start-time": number;
            status: components["schemas"]["ExecutionState"];
            tasks: {
                [key: string]: number;
            };
        };
        VertexTaskManager: {
            aggregated: components["schemas"]["VertexFigures"];
            duration: number;
            "end-time": number;
            endpoint: string;
            metrics: components["schemas"]["IoFigures"];
            "start-time": number;
            status: components["schemas"]["ExecutionState"];
            "status-counts": {
                [key: string]: number;
            };
            "taskmanager-id": string;
        };
        VertexTaskManagers: {
            id: string;
            name: string;
            now: number;
            taskmanagers: components["schemas"]["VertexTaskManager"][];
        };
        WaitQuery: {
            "max-wait"?: string | null;
            wait?: boolean | null;
        };
        Webhook: {
            secret: string;
            url: string;
        };
    };
    responses: never;
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
};
export type AfterQuery = components['schemas']['AfterQuery'];
export type Aggregate = components['schemas']['Aggregate'];
export type Aggregated = components['schemas']['Aggregated'];
export type AggregatedMetric = components['schemas']['AggregatedMetric'];
export type AggregatedQuery = components['schemas']['AggregatedQuery'];
export type AlertInfo = components['schemas']['AlertInfo'];
export type AlertList = components['schemas']['AlertList'];
export type AlignmentSpread = components['schemas']['AlignmentSpread'];
export type AllocatedSlot = components['schemas']['AllocatedSlot'];
export type AnswerQuery = components['schemas']['AnswerQuery'];
export type Appended = components['schemas']['Appended'];
export type ApplicationDetails = components['schemas']['ApplicationDetails'];
export type ApplicationException = components['schemas']['ApplicationException'];
export type ApplicationExceptionHistory = components['schemas']['ApplicationExceptionHistory'];
export type ApplicationExceptions = components['schemas']['ApplicationExceptions'];
export type ApplicationRunResponse = components['schemas']['ApplicationRunResponse'];
export type ApplicationsOverview = components['schemas']['ApplicationsOverview'];
export type ApplicationSummary = components['schemas']['ApplicationSummary'];
export type AttemptAccumulators = components['schemas']['AttemptAccumulators'];
export type AutoscaledVertex = components['schemas']['AutoscaledVertex'];
export type AutoscalerInfo = components['schemas']['AutoscalerInfo'];
export type BundleFile = components['schemas']['BundleFile'];
export type BundleList = components['schemas']['BundleList'];
export type BundleManifest = components['schemas']['BundleManifest'];
export type BundleUploaded = components['schemas']['BundleUploaded'];
export type CancelQuery = components['schemas']['CancelQuery'];
export type CaptureQuery = components['schemas']['CaptureQuery'];
export type CatalogList = components['schemas']['CatalogList'];
export type CatalogObject = components['schemas']['CatalogObject'];
export type CheckpointConfig = components['schemas']['CheckpointConfig'];
export type CheckpointCounts = components['schemas']['CheckpointCounts'];
export type CheckpointEntry = components['schemas']['CheckpointEntry'];
export type CheckpointOutcome = components['schemas']['CheckpointOutcome'];
export type CheckpointsSummary = components['schemas']['CheckpointsSummary'];
export type CheckpointStatistics = components['schemas']['CheckpointStatistics'];
export type CheckpointTriggerRequest = components['schemas']['CheckpointTriggerRequest'];
export type ChoiceDescription = components['schemas']['ChoiceDescription'];
export type ClientHeartbeat = components['schemas']['ClientHeartbeat'];
export type ClusterConfig = components['schemas']['ClusterConfig'];
export type ClusterDeployments = components['schemas']['ClusterDeployments'];
export type ClusterFailures = components['schemas']['ClusterFailures'];
export type ClusterJobs = components['schemas']['ClusterJobs'];
export type ClusterOverview = components['schemas']['ClusterOverview'];
export type ClusterSummary = components['schemas']['ClusterSummary'];
export type ClusterUsage = components['schemas']['ClusterUsage'];
export type CodeFile = components['schemas']['CodeFile'];
export type CollectedResults = components['schemas']['CollectedResults'];
export type ConfigEntry = components['schemas']['ConfigEntry'];
export type ConnectorDescription = components['schemas']['ConnectorDescription'];
export type CreatorQuery = components['schemas']['CreatorQuery'];
export type DailyUsage = components['schemas']['DailyUsage'];
export type DataSets = components['schemas']['DataSets'];
export type DataWarning = components['schemas']['DataWarning'];
export type DayUsage = components['schemas']['DayUsage'];
export type DeclarationPlan = components['schemas']['DeclarationPlan'];
export type DeclarationRequest = components['schemas']['DeclarationRequest'];
export type DeclaredJob = components['schemas']['DeclaredJob'];
export type DeclaredJobs = components['schemas']['DeclaredJobs'];
export type DeclaredVersion = components['schemas']['DeclaredVersion'];
export type DeploymentChange = components['schemas']['DeploymentChange'];
export type DeploymentInfo = components['schemas']['DeploymentInfo'];
export type DeploymentList = components['schemas']['DeploymentList'];
export type DeploymentLog = components['schemas']['DeploymentLog'];
export type DeploymentName = components['schemas']['DeploymentName'];
export type DeploymentStatus = components['schemas']['DeploymentStatus'];
export type DeploymentVersion = components['schemas']['DeploymentVersion'];
export type DeploymentVersions = components['schemas']['DeploymentVersions'];
export type DisposalOutcome = components['schemas']['DisposalOutcome'];
export type DisposalRequest = components['schemas']['DisposalRequest'];
export type DurationSpread = components['schemas']['DurationSpread'];
export type Empty = components['schemas']['Empty'];
export type EntryPoint = components['schemas']['EntryPoint'];
export type EnvironmentInfo = components['schemas']['EnvironmentInfo'];
export type ErrorCode = components['schemas']['ErrorCode'];
export type Errors = components['schemas']['Errors'];
export type ExceptionEntry = components['schemas']['ExceptionEntry'];
export type ExceptionHistory = components['schemas']['ExceptionHistory'];
export type ExceptionsQuery = components['schemas']['ExceptionsQuery'];
export type ExecutionConfig = components['schemas']['ExecutionConfig'];
export type ExecutionResult = components['schemas']['ExecutionResult'];
export type ExecutionState = components['schemas']['ExecutionState'];
export type ExportQuery = components['schemas']['ExportQuery'];
export type Externalization = components['schemas']['Externalization'];
export type FailedRecord = components['schemas']['FailedRecord'];
export type FailedRecords = components['schemas']['FailedRecords'];
export type FailureCause = components['schemas']['FailureCause'];
export type Features = components['schemas']['Features'];
export type FileInfo = components['schemas']['FileInfo'];
export type FileList = components['schemas']['FileList'];
export type FlameGraph = components['schemas']['FlameGraph'];
export type FlameNode = components['schemas']['FlameNode'];
export type FlameQuery = components['schemas']['FlameQuery'];
export type GroupInfo = components['schemas']['GroupInfo'];
export type Hardware = components['schemas']['Hardware'];
export type HealthQuery = components['schemas']['HealthQuery'];
export type InstallQuery = components['schemas']['InstallQuery'];
export type IoFigures = components['schemas']['IoFigures'];
export type JobAccumulators = components['schemas']['JobAccumulators'];
export type JobConfig = components['schemas']['JobConfig'];
export type JobDetails = components['schemas']['JobDetails'];
export type JobExceptions = components['schemas']['JobExceptions'];
export type JobFailure = components['schemas']['JobFailure'];
export type JobIdWithStatus = components['schemas']['JobIdWithStatus'];
export type JobList = components['schemas']['JobList'];
export type JobLog = components['schemas']['JobLog'];
export type JobPlan = components['schemas']['JobPlan'];
export type JobQuery = components['schemas']['JobQuery'];
export type JobResult = components['schemas']['JobResult'];
export type JobsOverview = components['schemas']['JobsOverview'];
export type JobStatus = components['schemas']['JobStatus'];
export type JobStatusInfo = components['schemas']['JobStatusInfo'];
export type JobSummary = components['schemas']['JobSummary'];
export type JobUsage = components['schemas']['JobUsage'];
export type JsonText = components['schemas']['JsonText'];
export type JvmInfo = components['schemas']['JvmInfo'];
export type KeySize = components['schemas']['KeySize'];
export type LatestCheckpoints = components['schemas']['LatestCheckpoints'];
export type LatestRescales = components['schemas']['LatestRescales'];
export type ListQuery = components['schemas']['ListQuery'];
export type ListQuery2 = components['schemas']['ListQuery2'];
export type LogInfo = components['schemas']['LogInfo'];
export type LogList = components['schemas']['LogList'];
export type LogQuery = components['schemas']['LogQuery'];
export type LogUrl = components['schemas']['LogUrl'];
export type ManifestComponent = components['schemas']['ManifestComponent'];
export type MemberInfo = components['schemas']['MemberInfo'];
export type MemoryConfiguration = components['schemas']['MemoryConfiguration'];
export type Metric = components['schemas']['Metric'];
export type MetricsQuery = components['schemas']['MetricsQuery'];
export type MirrorChange = components['schemas']['MirrorChange'];
export type MirrorDefinition = components['schemas']['MirrorDefinition'];
export type MirroredState = components['schemas']['MirroredState'];
export type MirroredTable = components['schemas']['MirroredTable'];
export type MirrorInfo = components['schemas']['MirrorInfo'];
export type MirrorList = components['schemas']['MirrorList'];
export type MirrorResync = components['schemas']['MirrorResync'];
export type MirrorStart = components['schemas']['MirrorStart'];
export type MonthUsage = components['schemas']['MonthUsage'];
export type NameUsage = components['schemas']['NameUsage'];
export type NewAddresses = components['schemas']['NewAddresses'];
export type NewMember = components['schemas']['NewMember'];
export type NewTenant = components['schemas']['NewTenant'];
export type NewToken = components['schemas']['NewToken'];
export type ObjectKind = components['schemas']['ObjectKind'];
export type OperationState = components['schemas']['OperationState'];
export type OperationStatus_for_CheckpointOutcome = components['schemas']['OperationStatus_for_CheckpointOutcome'];
export type OperationStatus_for_DisposalOutcome = components['schemas']['OperationStatus_for_DisposalOutcome'];
export type OperationStatus_for_SavepointOutcome = components['schemas']['OperationStatus_for_SavepointOutcome'];
export type OperationStatus_for_UpgradeOutcome = components['schemas']['OperationStatus_for_UpgradeOutcome'];
export type OperatorKind = components['schemas']['OperatorKind'];
export type OptionDescription = components['schemas']['OptionDescription'];
export type OutputDifference = components['schemas']['OutputDifference'];
export type OwnerQuery = components['schemas']['OwnerQuery'];
export type PageQuery = components['schemas']['PageQuery'];
export type ParallelismRange = components['schemas']['ParallelismRange'];
export type PeekedRecord = components['schemas']['PeekedRecord'];
export type PeekedRecords = components['schemas']['PeekedRecords'];
export type PeekQuery = components['schemas']['PeekQuery'];
export type PendingAnswer = components['schemas']['PendingAnswer'];
export type PlanChain = components['schemas']['PlanChain'];
export type PlanInput = components['schemas']['PlanInput'];
export type PlanNode = components['schemas']['PlanNode'];
export type PlanOperator = components['schemas']['PlanOperator'];
export type PlanRequest = components['schemas']['PlanRequest'];
export type PlanResponse = components['schemas']['PlanResponse'];
export type PreviewVerdict = components['schemas']['PreviewVerdict'];
export type ProcessHealth = components['schemas']['ProcessHealth'];
export type ProfileList = components['schemas']['ProfileList'];
export type ProviderCode = components['schemas']['ProviderCode'];
export type ProviderInfo = components['schemas']['ProviderInfo'];
export type ProviderRedirect = components['schemas']['ProviderRedirect'];
export type ProviderSignIn = components['schemas']['ProviderSignIn'];
export type Quantile = components['schemas']['Quantile'];
export type QuotaList = components['schemas']['QuotaList'];
export type QuotaUse = components['schemas']['QuotaUse'];
export type ReadQuery = components['schemas']['ReadQuery'];
export type ReadQuery2 = components['schemas']['ReadQuery2'];
export type RecordContent = components['schemas']['RecordContent'];
export type RemovalQuery = components['schemas']['RemovalQuery'];
export type RemovedTenant = components['schemas']['RemovedTenant'];
export type RemoveQuery = components['schemas']['RemoveQuery'];
export type RemoveQuery2 = components['schemas']['RemoveQuery2'];
export type RescaleConfig = components['schemas']['RescaleConfig'];
export type RescaleCounts = components['schemas']['RescaleCounts'];
export type RescaleDetails = components['schemas']['RescaleDetails'];
export type RescaledSlots = components['schemas']['RescaledSlots'];
export type RescaledVertex = components['schemas']['RescaledVertex'];
export type RescaleQuery = components['schemas']['RescaleQuery'];
export type RescalesOverview = components['schemas']['RescalesOverview'];
export type RescalesSummary = components['schemas']['RescalesSummary'];
export type Resource = components['schemas']['Resource'];
export type RestoredCheckpoint = components['schemas']['RestoredCheckpoint'];
export type ResultsQuery = components['schemas']['ResultsQuery'];
export type RevokeQuery = components['schemas']['RevokeQuery'];
export type RollbackRequest = components['schemas']['RollbackRequest'];
export type RunQuery = components['schemas']['RunQuery'];
export type RunRequest = components['schemas']['RunRequest'];
export type RunResponse = components['schemas']['RunResponse'];
export type RuntimeInfo = components['schemas']['RuntimeInfo'];
export type RuntimeList = components['schemas']['RuntimeList'];
export type SavepointInfo = components['schemas']['SavepointInfo'];
export type SavepointList = components['schemas']['SavepointList'];
export type SavepointOutcome = components['schemas']['SavepointOutcome'];
export type SavepointTriggerRequest = components['schemas']['SavepointTriggerRequest'];
export type SchedulerStateSpan = components['schemas']['SchedulerStateSpan'];
export type SecretInfo = components['schemas']['SecretInfo'];
export type SecretList = components['schemas']['SecretList'];
export type SecretStored = components['schemas']['SecretStored'];
export type SessionInfo = components['schemas']['SessionInfo'];
export type SignIn = components['schemas']['SignIn'];
export type SinkOutput = components['schemas']['SinkOutput'];
export type SourceSample = components['schemas']['SourceSample'];
export type Spread = components['schemas']['Spread'];
export type SqlChanges = components['schemas']['SqlChanges'];
export type SqlColumn = components['schemas']['SqlColumn'];
export type SqlDescription = components['schemas']['SqlDescription'];
export type SqlError = components['schemas']['SqlError'];
export type SqlOrder = components['schemas']['SqlOrder'];
export type SqlOutcome = components['schemas']['SqlOutcome'];
export type SqlRequest = components['schemas']['SqlRequest'];
export type SqlResult = components['schemas']['SqlResult'];
export type SqlStarted = components['schemas']['SqlStarted'];
export type StatefulOperator = components['schemas']['StatefulOperator'];
export type StateQuery = components['schemas']['StateQuery'];
export type StateReport = components['schemas']['StateReport'];
export type StopRequest = components['schemas']['StopRequest'];
export type StreamFormat = components['schemas']['StreamFormat'];
export type StreamInfo = components['schemas']['StreamInfo'];
export type StreamList = components['schemas']['StreamList'];
export type StreamSettings = components['schemas']['StreamSettings'];
export type SubtaskAccumulators = components['schemas']['SubtaskAccumulators'];
export type SubtaskAlignment = components['schemas']['SubtaskAlignment'];
export type SubtaskAttempts = components['schemas']['SubtaskAttempts'];
export type SubtaskBackpressure = components['schemas']['SubtaskBackpressure'];
export type SubtaskCheckpoint = components['schemas']['SubtaskCheckpoint'];
export type SubtaskDetails = components['schemas']['SubtaskDetails'];
export type SubtaskDurations = components['schemas']['SubtaskDurations'];
export type SubtasksAccumulators = components['schemas']['SubtasksAccumulators'];
export type SubtasksSummary = components['schemas']['SubtasksSummary'];
export type SubtaskTimes = components['schemas']['SubtaskTimes'];
export type TableChange = components['schemas']['TableChange'];
export type TableInfo = components['schemas']['TableInfo'];
export type TableJob = components['schemas']['TableJob'];
export type TableList = components['schemas']['TableList'];
export type TableStatus = components['schemas']['TableStatus'];
export type TaskCounts = components['schemas']['TaskCounts'];
export type TaskManagerDetails = components['schemas']['TaskManagerDetails'];
export type TaskManagerFigures = components['schemas']['TaskManagerFigures'];
export type TaskManagerInfo = components['schemas']['TaskManagerInfo'];
export type TaskManagerList = components['schemas']['TaskManagerList'];
export type TenantChange = components['schemas']['TenantChange'];
export type TenantChanged = components['schemas']['TenantChanged'];
export type TenantDeployment = components['schemas']['TenantDeployment'];
export type TenantGrants = components['schemas']['TenantGrants'];
export type TenantInfo = components['schemas']['TenantInfo'];
export type TenantJob = components['schemas']['TenantJob'];
export type TenantList = components['schemas']['TenantList'];
export type TenantLoad = components['schemas']['TenantLoad'];
export type TenantRemoval = components['schemas']['TenantRemoval'];
export type TenantUsage = components['schemas']['TenantUsage'];
export type TestResult = components['schemas']['TestResult'];
export type ThreadDump = components['schemas']['ThreadDump'];
export type ThreadInfo = components['schemas']['ThreadInfo'];
export type TokenCreated = components['schemas']['TokenCreated'];
export type TokenInfo = components['schemas']['TokenInfo'];
export type TokenList = components['schemas']['TokenList'];
export type TokensRevoked = components['schemas']['TokensRevoked'];
export type TriggerResponse = components['schemas']['TriggerResponse'];
export type UpgradeOutcome = components['schemas']['UpgradeOutcome'];
export type UpgradeRequest = components['schemas']['UpgradeRequest'];
export type UploadQuery = components['schemas']['UploadQuery'];
export type UsedAmounts = components['schemas']['UsedAmounts'];
export type UserAccumulator = components['schemas']['UserAccumulator'];
export type VersionCode = components['schemas']['VersionCode'];
export type VersionOutcome = components['schemas']['VersionOutcome'];
export type VersionPreview = components['schemas']['VersionPreview'];
export type VertexAccumulators = components['schemas']['VertexAccumulators'];
export type VertexBackpressure = components['schemas']['VertexBackpressure'];
export type VertexCheckpoint = components['schemas']['VertexCheckpoint'];
export type VertexCheckpointDetails = components['schemas']['VertexCheckpointDetails'];
export type VertexDetails = components['schemas']['VertexDetails'];
export type VertexFigures = components['schemas']['VertexFigures'];
export type VertexRequirements = components['schemas']['VertexRequirements'];
export type VertexSubtaskTimes = components['schemas']['VertexSubtaskTimes'];
export type VertexSummary = components['schemas']['VertexSummary'];
export type VertexTaskManager = components['schemas']['VertexTaskManager'];
export type VertexTaskManagers = components['schemas']['VertexTaskManagers'];
export type WaitQuery = components['schemas']['WaitQuery'];
export type Webhook = components['schemas']['Webhook'];
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
