# Alert rules for Prometheus. Give the nodes of each cluster a scrape job of their own, whose name begins with dfs.
groups:
  - name: dfs
    rules:
      - alert: DfsTargetDown
        expr: up{job=~"dfs.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Run dfs status.
      - alert: DfsNoLeader
        expr: dfs_node_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          description: Run dfs status.
      - alert: DfsNodeLocked
        expr: dfs_node_locked == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the store of {{ $labels.instance }} is locked"
          description: Start the other members, or run dfs unlock on that node.
      - alert: DfsNodeNotReady
        expr: dfs_node_ready == 0 and dfs_node_has_leader == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: Run dfs status.
      - alert: DfsFrequentElections
        expr: delta(dfs_raft_term[15m]) > 3 and dfs_node_is_leader == 1
        labels: {severity: warning}
        annotations:
          summary: "the leader changes often"
          description: Look for a slow disk or link in dfs status, or raise --heartbeat-timeout.
      - alert: DfsSlowDisk
        expr: dfs_disk_slow_streak_seconds >= 3
          or histogram_quantile(0.99, rate(dfs_disk_sync_duration_seconds_bucket[5m])) > 0.5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is slow"
          description: Look for other load or errors on that disk.
      - alert: DfsSlowPeer
        expr: dfs_peer_slow_streak_seconds >= 3
          or histogram_quantile(0.9, rate(dfs_peer_round_trip_seconds_bucket[5m])) > 0.1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "requests from {{ $labels.instance }} to node {{ $labels.peer }} are slow"
          description: Run dfs status, which tells a slow link from a slow node.
      - alert: DfsFollowerLagging
        expr: (max by (job) (dfs_raft_applied_index offset 2m) - on (job) group_right dfs_raft_applied_index) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than 2 minutes behind"
          description: Run dfs status.
      - alert: DfsFull
        expr: dfs_space_full == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "writes fail with ENOSPC"
          description: Run dfs status, which names the full part and the next step.
      - alert: DfsStoreFilling
        expr: dfs_store_used_bytes / (dfs_store_capacity_bytes > 0) > 0.85 and dfs_node_is_leader == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the store is {{ $value | humanizePercentage }} full"
          description: Remove files or snapshots, or move to larger disks.
      - alert: DfsStoreFullSoon
        expr: predict_linear(dfs_store_used_bytes[1h], 4 * 3600) > (dfs_store_capacity_bytes > 0)
          and dfs_node_is_leader == 1
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "at this rate the store is full within 4 hours"
          description: Find the writer with dfs top.
      - alert: DfsNodeDiskFull
        expr: dfs_node_disk_free_bytes < 256 * 1024 * 1024
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is nearly full"
          description: Free space on that disk. Writes fail while a member has no room.
      - alert: DfsDamagedBlocks
        expr: increase(dfs_node_bad_blocks_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged blocks"
          description: Check that disk, and run dfs scrub.
      - alert: DfsCertificateExpiring
        expr: dfs_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the certificate of {{ $labels.instance }} expires within 30 days"
          description: Its renewal fails. Read the log of that process.
      - alert: DfsSnapshotScheduleFailing
        expr: dfs_snapshot_schedule_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "scheduled snapshots fail"
          description: Run dfs status for the cause.
      - alert: DfsBackupOverdue
        expr: time() - dfs_backup_timestamp_seconds > 8 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the last backup is more than 8 days old"
          description: Run dfs backup.
      - alert: DfsBackupUnfinished
        expr: dfs_backup_unfinished == 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "the first backup into a directory has not finished"
          description: Unless it is still running, run dfs backup again.
      - alert: DfsBackupJobFailing
        expr: dfs_backup_job_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the backup job {{ $labels.name }} fails"
          description: Run dfs status for the cause and the last good backup.
      - alert: DfsBackupJobOverdue
        expr: dfs_backup_job_overdue == 1
        labels: {severity: warning}
        annotations:
          summary: "the backup job {{ $labels.name }} is overdue"
          description: Run dfs status for the cause and the last good backup.
      - alert: DfsBackupJobDamaged
        expr: dfs_backup_job_damaged == 1
        labels: {severity: warning}
        annotations:
          summary: "the backup job {{ $labels.name }} has found damage"
          description: Run dfs status for the cause and the last good backup.
      - alert: DfsMountDisconnected
        expr: dfs_mount_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the mount {{ $labels.instance }} has no contact with the cluster"
          description: Run dfs status on that machine.
      - alert: DfsPoolDiskDown
        expr: dfs_pool_disk_up == 0 and ignoring (disk) dfs_pool_node_up == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "disk {{ $labels.disk }} of node {{ $labels.node }} does not work"
          description: Run dfs status.
      - alert: DfsPoolDiskSlow
        expr: dfs_pool_disk_slow == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "disk {{ $labels.disk }} of node {{ $labels.node }} is slow"
          description: Look for other load or errors on that disk. To retire it, run dfs disk drain.
      - alert: DfsPoolNodeSilent
        expr: dfs_pool_node_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "node {{ $labels.node }} does not report on its disks"
          description: Run dfs status.
      - alert: DfsPoolDataLost
        expr: dfs_pool_lost_bytes > 0
        labels: {severity: critical}
        annotations:
          summary: "file data is lost"
          description: Run dfs pool status --lost.
      - alert: DfsPoolDataUnreachable
        expr: dfs_pool_unreachable_bytes > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "some file data is only on disks that do not work"
          description: Run dfs disk ls, and bring those disks back.
      - alert: DfsPoolLacksCopies
        expr: dfs_pool_degraded_segments > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "some file data lacks copies"
          description: Run dfs status, which says how long healing will take.
      - alert: DfsPoolBlocked
        expr: dfs_pool_blocked == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "healing or a drain cannot finish"
          description: Run dfs status for the cause.
      - alert: DfsPoolCollectorStopped
        expr: dfs_pool_collector_stopped == 1
        labels: {severity: critical}
        annotations:
          summary: "the pool frees no space"
          description: Run dfs status for the cause.
      - alert: DfsPoolFilling
        expr: dfs_pool_used_bytes / (dfs_pool_used_bytes + dfs_pool_available_bytes) > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the pool is {{ $value | humanizePercentage }} full"
          description: Remove files or snapshots, or run dfs disk add.
      - alert: DfsPoolDiskDamaged
        expr: increase(dfs_pool_disk_repaired_slots_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "disk {{ $labels.disk }} of node {{ $labels.node }} has returned damaged data"
          description: Check that disk. To retire it, run dfs disk drain.
      - alert: DfsStandbyStopped
        expr: dfs_pool_standby_info{state="stopped"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "the store's standby has stopped"
          description: Run dfs status for the cause.
      - alert: DfsStandbyMissing
        expr: dfs_pool_standby_info{state="missing"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the store has no standby"
          description: Run dfs status for the cause.
