# Prometheus alert rules for TCCP. They expect tccp-web to be scraped by a job named "tccp".
#
# Every rule drops the label "instance", so that two tccp-web of one perimeter raise one alert. To watch several
# perimeters, give their targets a label that tells them apart.
groups:
  - name: tccp
    rules:
      # Without this rule, a dead coordinator or a dead tccp-web would be silent.
      - alert: TccpBlind
        expr: |
          max without (instance) (
            tccp_up * (time() - tccp_last_poll_timestamp_seconds < bool 300) or up{job="tccp"} * 0
          ) == 0
          or absent(up{job="tccp"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: tccp-web is not scraped, or it reaches no member
          description: Run `tccpctl status`. If that answers, read `journalctl -u tccp-web`.

      # These two cover all problem codes. The labels "code" and "severity" come from the metric.
      - alert: TccpUrgentProblem
        expr: max without (instance) (tccp_problem{severity="page"}) > 0
        for: 1m
        annotations:
          summary: The coordinator reports {{ $labels.code }}
          description: Run `tccpctl status` for the details and the next step.
      - alert: TccpProblem
        expr: max without (instance) (tccp_problem{severity="ticket"}) > 0
        for: 5m
        annotations:
          summary: The coordinator reports {{ $labels.code }}
          description: Run `tccpctl status` for the details and the next step.

      # The other members may still hear a member whose API port clients cannot reach.
      - alert: TccpMemberUnreachable
        expr: max without (instance) (tccp_member_up) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: tccp-web cannot reach or trust member {{ $labels.member }}
          description: If `tccpctl cluster members` shows that it answers, check its firewall and its clock.

      - alert: TccpEndorsementEnds
        expr: max without (instance) (tccp_endorsement_expiry_timestamp_seconds) - time() < 3 * 86400
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The endorsement expires in {{ $value | humanizeDuration }}
          description: Nobody trusts the coordinator after that. `tccpctl status` lists the steps to renew it.

      - alert: TccpNodeDiskFull
        expr: min without (instance) (tccp_node_disk_free_ratio_min) < 0.03
        for: 1m
        labels: {severity: page}
        annotations:
          summary: A node has {{ $value | humanizePercentage }} left in its {{ $labels.directory }}
          description: Find the node with `tccpctl node list`, and free some space before guests are paused.

      - alert: TccpVmsLost
        expr: max without (instance, member) (increase(tccp_vms_lost_total[10m])) > 0
        labels: {severity: page}
        annotations:
          summary: VMs have crashed or were lost with their node
          description: Run `tccpctl events -o wide` to see which VMs and nodes.

      # These two properties depend on the host, not on the guest.
      - alert: TccpHostsUnhealthy
        expr: |
          max without (instance, member, verdict) (increase(
            tccp_health_verdicts_total{property=~"memory-isolation|cpu-availability", verdict="unhealthy"}[10m]
          )) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: VMs keep failing the check of {{ $labels.property }}
          description: Find their nodes with `tccpctl vm list -o wide`, and check the load, swap and KSM there.

      - alert: TccpHealthBlind
        expr: |
          max without (instance) (
            sum without (member, property, verdict) (increase(tccp_health_verdicts_total{verdict="unknown"}[30m]))
            / (sum without (member, property, verdict) (increase(tccp_health_verdicts_total[30m])) >= 10)
          ) > 0.5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Most health checks end with the verdict unknown
          description: Find the VMs with `tccpctl vm list -o wide`, and read the logs of their nodes.

      - alert: TccpMigrationsFail
        expr: |
          max without (instance) (
            sum without (member, result) (increase(tccp_migrations_total{result="aborted"}[30m]))
          ) >= 3
        labels: {severity: ticket}
        annotations:
          summary: Migrations keep being aborted
          description: Run `tccpctl events -o wide` for the reasons.

      # A rolling restart of three members causes at most three elections.
      - alert: TccpLeaderChanges
        expr: max without (instance, member) (changes(tccp_raft_term[15m])) > 3
        labels: {severity: ticket}
        annotations:
          summary: The leader keeps changing
          description: Check the members' disks and the network between them, and read `journalctl -u tcd`.

      - alert: TccpDiskSlow
        expr: max without (instance) (histogram_quantile(0.9, rate(tccp_raft_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Member {{ $labels.member }} needs more than 0.1 s for a tenth of its writes
          description: Give its state directory a disk of its own. If it leads, run `tccpctl cluster step-down`.
