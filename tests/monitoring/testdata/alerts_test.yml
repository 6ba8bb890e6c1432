# Tests of the shipped alert rules, for promtool. Samples are a minute apart.
rule_files: [../../../packaging/monitoring/alerts.yml]
tests:
  - name: a healthy cluster raises nothing
    interval: 1m
    input_series:
      - {series: 'up{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_node_has_leader{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_node_ready{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_node_is_leader{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_raft_term{job="dfs", instance="a"}', values: 2x90}
      - {series: 'dfs_disk_slow_streak_seconds{job="dfs", instance="a"}', values: 0x90}
      - {series: 'dfs_raft_applied_index{job="dfs", instance="a"}', values: 0+90000x90}
      - {series: 'dfs_store_used_bytes{job="dfs", instance="a"}', values: 50x90}
      - {series: 'dfs_store_capacity_bytes{job="dfs", instance="a"}', values: 100x90}
      - {series: 'dfs_node_disk_free_bytes{job="dfs", instance="a"}', values: 1000000000x90}
      - {series: 'dfs_node_bad_blocks_total{job="dfs", instance="a"}', values: 3x90}
      - {series: 'dfs_certificate_expiry_timestamp_seconds{job="dfs", instance="a"}', values: 9000000x90}
      - {series: 'dfs_snapshot_schedule_failing{job="dfs", instance="a"}', values: 0x90}
      - {series: 'dfs_backup_timestamp_seconds{job="dfs", instance="a"}', values: 0x90}
      - {series: 'dfs_mount_ready{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_raft_applied_index{job="dfs", instance="b"}', values: -20000+90000x90}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 80m, exp_samples: []}
  - name: each fault raises its alert for the instance that has it
    interval: 1m
    input_series:
      - {series: 'up{job="dfs", instance="a"}', values: 0x90}
      - {series: 'dfs_node_has_leader{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_node_ready{job="dfs", instance="a"}', values: 0x90}
      - {series: 'dfs_node_is_leader{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_raft_term{job="dfs", instance="a"}', values: 2+1x90}
      - {series: 'dfs_disk_slow_streak_seconds{job="dfs", instance="a"}', values: 9x90}
      - {series: 'dfs_raft_applied_index{job="dfs", instance="a"}', values: 0+90000x90}
      - {series: 'dfs_store_used_bytes{job="dfs", instance="a"}', values: 10+1x90}
      - {series: 'dfs_space_full{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_store_capacity_bytes{job="dfs", instance="a"}', values: 100x90}
      - {series: 'dfs_node_disk_free_bytes{job="dfs", instance="a"}', values: 1000x90}
      - {series: 'dfs_node_bad_blocks_total{job="dfs", instance="a"}', values: 3+1x90}
      - {series: 'dfs_certificate_expiry_timestamp_seconds{job="dfs", instance="a"}', values: 90000x90}
      - {series: 'dfs_snapshot_schedule_failing{job="dfs", instance="a"}', values: 1x90}
      - {series: 'dfs_backup_timestamp_seconds{job="dfs", instance="a"}', values: -900000x90}
      - {series: 'dfs_mount_ready{job="dfs", instance="a"}', values: 0x90}
      - {series: 'dfs_raft_applied_index{job="dfs", instance="b"}', values: 5x90}
      - {series: 'dfs_node_has_leader{job="dfs", instance="b"}', values: 0x90}
      - {series: 'dfs_peer_round_trip_seconds_bucket{job="dfs", instance="a", peer="b", le="0.065536"}', values: 0x90}
      - {series: 'dfs_peer_round_trip_seconds_bucket{job="dfs", instance="a", peer="b", le="0.262144"}', values: 0+60x90}
      - {series: 'dfs_peer_round_trip_seconds_bucket{job="dfs", instance="a", peer="b", le="+Inf"}', values: 0+60x90}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 88m
        exp_samples:
          - {labels: '{alertname="DfsTargetDown", instance="a"}', value: 1}
          - {labels: '{alertname="DfsNoLeader", instance="b"}', value: 1}
          - {labels: '{alertname="DfsNodeNotReady", instance="a"}', value: 1}
          - {labels: '{alertname="DfsFrequentElections", instance="a"}', value: 1}
          - {labels: '{alertname="DfsSlowDisk", instance="a"}', value: 1}
          - {labels: '{alertname="DfsSlowPeer", instance="a"}', value: 1}
          - {labels: '{alertname="DfsFollowerLagging", instance="b"}', value: 1}
          - {labels: '{alertname="DfsFull", instance="a"}', value: 1}
          - {labels: '{alertname="DfsStoreFilling", instance="a"}', value: 1}
          - {labels: '{alertname="DfsStoreFullSoon", instance="a"}', value: 1}
          - {labels: '{alertname="DfsNodeDiskFull", instance="a"}', value: 1}
          - {labels: '{alertname="DfsDamagedBlocks", instance="a"}', value: 1}
          - {labels: '{alertname="DfsCertificateExpiring", instance="a"}', value: 1}
          - {labels: '{alertname="DfsSnapshotScheduleFailing", instance="a"}', value: 1}
          - {labels: '{alertname="DfsBackupOverdue", instance="a"}', value: 1}
          - {labels: '{alertname="DfsMountDisconnected", instance="a"}', value: 1}
  - name: a first backup may take a day
    interval: 1m
    input_series:
      - {series: 'dfs_backup_unfinished{job="dfs", instance="a"}', values: 1x1500}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 23h, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="DfsBackupUnfinished"}', value: 1}
  - name: a pool is well for an hour, and then has every fault
    interval: 1m
    input_series:
      - {series: 'dfs_pool_node_up{node="a"}', values: 1x120}
      - {series: 'dfs_pool_node_up{node="s"}', values: 1x60 0x60}
      - {series: 'dfs_pool_disk_up{node="a", disk="1"}', values: 1x60 0x60}
      - {series: 'dfs_pool_disk_up{node="s", disk="2"}', values: 1x60 0x60}
      - {series: 'dfs_pool_disk_repaired_slots_total{node="a", disk="1"}', values: 0x60 1x60}
      - {series: 'dfs_pool_disk_slow{node="a", disk="3"}', values: 0x60 1x60}
      - {series: 'dfs_pool_lost_bytes', values: 0x60 1x60}
      - {series: 'dfs_pool_unreachable_bytes', values: 0x60 1x60}
      - {series: 'dfs_pool_degraded_segments', values: 0x60 1x60}
      - {series: 'dfs_pool_blocked', values: 0x60 1x60}
      - {series: 'dfs_pool_collector_stopped', values: 0x60 1x60}
      - {series: 'dfs_pool_used_bytes', values: 80x60 90x60}
      - {series: 'dfs_pool_available_bytes', values: 20x60 10x60}
      - {series: 'dfs_pool_standby_info{job="1", state="following"}', values: 1x60 stale}
      - {series: 'dfs_pool_standby_info{job="1", state="stopped"}', values: _x61 1x60}
      - {series: 'dfs_pool_standby_info{job="2", state="off"}', values: 1x60 stale}
      - {series: 'dfs_pool_standby_info{job="2", state="missing"}', values: _x61 1x60}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 59m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 100m
        exp_samples:
          - {labels: '{alertname="DfsPoolDiskDown"}', value: 1}
          - {labels: '{alertname="DfsPoolDiskSlow"}', value: 1}
          - {labels: '{alertname="DfsPoolNodeSilent"}', value: 1}
          - {labels: '{alertname="DfsPoolDataLost"}', value: 1}
          - {labels: '{alertname="DfsPoolDataUnreachable"}', value: 1}
          - {labels: '{alertname="DfsPoolLacksCopies"}', value: 1}
          - {labels: '{alertname="DfsPoolBlocked"}', value: 1}
          - {labels: '{alertname="DfsPoolCollectorStopped"}', value: 1}
          - {labels: '{alertname="DfsPoolFilling"}', value: 1}
          - {labels: '{alertname="DfsPoolDiskDamaged"}', value: 1}
          - {labels: '{alertname="DfsStandbyStopped"}', value: 1}
          - {labels: '{alertname="DfsStandbyMissing"}', value: 1}
