# Run with `promtool test rules`. Each case says exactly which alerts fire at some moments. Samples are a minute apart.
rule_files: [../../../packaging/monitoring/tccp-alerts.yml]
evaluation_interval: 1m
tests:
  - name: an election is no alert, but a minute without a leader pages once for two instances
    interval: 1m
    input_series:
      - &scraped {series: 'up{job="tccp"}', values: 1x60}
      - &reached {series: 'tccp_up{job="tccp"}', values: 1x60}
      - &polled {series: 'tccp_last_poll_timestamp_seconds{job="tccp"}', values: 0+60x60}
      - {series: 'tccp_problem{job="tccp", code="no-leader", severity="page", instance="a"}', values: 0 1 0 1 1 0}
      - {series: 'tccp_problem{job="tccp", code="no-leader", severity="page", instance="b"}', values: 0 1 0 1 1 0}
    promql_expr_test:
      - {eval_time: 1m, exp_samples: [], expr: &firing 'count without (job, alertstate) (ALERTS{alertstate="firing"})'}
      - eval_time: 4m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpUrgentProblem", severity="page", code="no-leader"}', value: 1}
      - {eval_time: 5m, exp_samples: [], expr: *firing}
  - name: a ticket waits five minutes, and an owner's problem raises nothing
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_problem{job="tccp", code="clock-wrong", severity="ticket"}', values: 1x9}
      - {series: 'tccp_problem{job="tccp", code="vms-held", severity="none"}', values: 1x9}
    promql_expr_test:
      - {eval_time: 4m, exp_samples: [], expr: *firing}
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpProblem", severity="ticket", code="clock-wrong"}', value: 1}
  - name: a missing job is noticed
    interval: 1m
    input_series: []
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpBlind", severity="page"}', value: 1}
  - name: a dead tccp-web is noticed
    interval: 1m
    input_series:
      - {series: 'up{job="tccp"}', values: 0x9}
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpBlind", severity="page"}', value: 1}
  - name: a dead coordinator is noticed
    interval: 1m
    input_series:
      - {series: 'up{job="tccp"}', values: 1x9}
      - {series: 'tccp_up{job="tccp"}', values: 1 1 0x7}
      - {series: 'tccp_last_poll_timestamp_seconds{job="tccp"}', values: 0+60x9}
    promql_expr_test:
      - {eval_time: 2m, exp_samples: [], expr: *firing}
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpBlind", severity="page"}', value: 1}
  - name: a tccp-web that has stopped polling is noticed
    interval: 1m
    input_series:
      - {series: 'up{job="tccp"}', values: 1x9}
      - {series: 'tccp_up{job="tccp"}', values: 1x9}
      - {series: 'tccp_last_poll_timestamp_seconds{job="tccp"}', values: 0x9}
    promql_expr_test:
      - {eval_time: 4m, exp_samples: [], expr: *firing}
      - eval_time: 7m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpBlind", severity="page"}', value: 1}
  - name: one of two tccp-web is enough
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'up{job="tccp", instance="b"}', values: 0x9}
    promql_expr_test:
      - {eval_time: 9m, exp_samples: [], expr: *firing}
  - name: a member may reboot, but not stay away
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_member_up{job="tccp", member="tc1"}', values: 0x3 1 0x9}
    promql_expr_test:
      - {eval_time: 3m, exp_samples: [], expr: *firing}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpMemberUnreachable", severity="ticket", member="tc1"}', value: 1}
  - name: the endorsement pages three days before it expires
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_endorsement_expiry_timestamp_seconds{job="tccp"}', values: 259500x9}
    promql_expr_test:
      - {eval_time: 5m, exp_samples: [], expr: *firing}
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpEndorsementEnds", severity="page"}', value: 1}
  - name: a node's disk pages below three percent
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_node_disk_free_ratio_min{job="tccp", directory="disk-directory"}', values: 0.04x4 0.02x4}
    promql_expr_test:
      - {eval_time: 4m, exp_samples: [], expr: *firing}
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpNodeDiskFull", severity="page", directory="disk-directory"}', value: 1}
  - name: a new loss pages for a while, but an old one or a restart does not
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_vms_lost_total{job="tccp", member="tc1"}', values: 7x4 0x4 1x20}
    promql_expr_test:
      - {eval_time: 9m, exp_samples: [], expr: *firing}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpVmsLost", severity="page"}', value: 1}
      - {eval_time: 25m, exp_samples: [], expr: *firing}
  - name: only lasting faults of the host count as unhealthy hosts
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - series: 'tccp_health_verdicts_total{job="tccp", property="cpu-availability", verdict="unhealthy"}'
        values: 0+1x30
      - series: 'tccp_health_verdicts_total{job="tccp", property="memory-isolation", verdict="unhealthy"}'
        values: 0 1x30
      - series: 'tccp_health_verdicts_total{job="tccp", property="runtime-integrity", verdict="unhealthy"}'
        values: 0+1x30
    promql_expr_test:
      - {eval_time: 14m, exp_samples: [], expr: *firing}
      - eval_time: 17m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpHostsUnhealthy", severity="ticket", property="cpu-availability"}', value: 1}
  - name: a few unknown verdicts are no alert, but a majority of many is
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_health_verdicts_total{job="tccp", verdict="unknown"}', values: 0 2x9 2+9x20}
      - {series: 'tccp_health_verdicts_total{job="tccp", verdict="healthy"}', values: 0x10 0+4x20}
    promql_expr_test:
      - {eval_time: 10m, exp_samples: [], expr: *firing}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpHealthBlind", severity="ticket"}', value: 1}
  - name: aborted migrations add up over leaders
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_migrations_total{job="tccp", member="tc1", result="aborted"}', values: 0 2x20}
      - {series: 'tccp_migrations_total{job="tccp", member="tc2", result="aborted"}', values: 0x10 1x10}
    promql_expr_test:
      - {eval_time: 10m, exp_samples: [], expr: *firing}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpMigrationsFail", severity="ticket"}', value: 1}
  - name: the fourth election in a quarter of an hour is a ticket
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_raft_term{job="tccp", member="tc1"}', values: 1 2 5 6 6 7x20}
    promql_expr_test:
      - {eval_time: 4m, exp_samples: [], expr: *firing}
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpLeaderChanges", severity="ticket"}', value: 1}
      - {eval_time: 20m, exp_samples: [], expr: *firing}
  - name: only the slow disk is named
    interval: 1m
    input_series:
      - *scraped
      - *reached
      - *polled
      - {series: 'tccp_raft_sync_seconds_bucket{job="tccp", member="tc1", le="0.1"}', values: 0+50x20}
      - {series: 'tccp_raft_sync_seconds_bucket{job="tccp", member="tc1", le="1"}', values: 0+100x20}
      - {series: 'tccp_raft_sync_seconds_bucket{job="tccp", member="tc1", le="+Inf"}', values: 0+100x20}
      - {series: 'tccp_raft_sync_seconds_bucket{job="tccp", member="tc2", le="0.1"}', values: 0+95x20}
      - {series: 'tccp_raft_sync_seconds_bucket{job="tccp", member="tc2", le="1"}', values: 0+100x20}
      - {series: 'tccp_raft_sync_seconds_bucket{job="tccp", member="tc2", le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - {eval_time: 9m, exp_samples: [], expr: *firing}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TccpDiskSlow", severity="ticket", member="tc1"}', value: 1}
