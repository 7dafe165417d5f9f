# Alerts for nodes that show raftkit's metrics. `promtool check rules alerts.yml` reads it, and
# tests/prometheus tries each rule on series that must alert and on series that must not.
groups:
  - name: raftkit
    rules:
      # No majority, or nobody who can reach one: writes wait. A learner goes on naming a leader that is
      # gone, so roles count. Give each cluster a job of its own.
      - alert: RaftNoLeader
        expr: max by (job, group) (raftkit_role) < 3
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has had no leader for half a minute"

      # The machine or the log is broken, and the node serves nobody.
      - alert: RaftNodeFailed
        expr: raftkit_phase == 5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "node {{ $labels.node }} of group {{ $labels.group }} has failed; its log says why"

      # Not "no save for five minutes": saves are an hour apart, or a hundred thousand entries. One that
      # failed is forgotten after 15 minutes, if none of those that follow fails.
      - alert: RaftSnapshotSavesFail
        expr: sum by (group, node) (increase(raftkit_snapshot_saves_total{result="error"}[15m])) > 0
        for: 20m
        labels: {severity: critical}
        annotations:
          summary: "saves fail on node {{ $labels.node }} of group {{ $labels.group }}, and its log grows"

      # Three times trigger::interval, by default one hour, while there is something to save. Leave it
      # out where saves begin by entries alone, as those of kvd do.
      - alert: RaftSnapshotTooOld
        expr: >
          time() - raftkit_snapshot_last_success_timestamp_seconds > 3 * 3600
          and raftkit_applied_index > raftkit_snapshot_index
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} of group {{ $labels.group }} saved last {{ $value | humanizeDuration }} ago"

      - alert: RaftSnapshotLoadSlow
        expr: >
          histogram_quantile(0.95, sum by (group, node, le)
            (increase(raftkit_snapshot_restore_duration_seconds_bucket[15m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "loading a snapshot takes node {{ $labels.node }} {{ $value | humanizeDuration }}"

      # The rest of the cluster still has what is damaged here: see to it while that is so.
      - alert: RaftDamageFound
        expr: raftkit_damage_found_total > 0
        labels: {severity: critical}
        annotations:
          summary: "node {{ $labels.node }} of group {{ $labels.group }} found damage in its {{ $labels.part }}"

      # Somebody's state is wrong, and it may be the leader's: status() of each member shows its digest.
      - alert: RaftStatesDiffer
        expr: increase(raftkit_divergences_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "node {{ $labels.node }} of group {{ $labels.group }} has another state than its leader had"

      # The log waits for it, up to snapshot_hold_bytes_max; then the past has a gap.
      - alert: RaftArchiveFails
        expr: increase(raftkit_archive_errors_total[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} of group {{ $labels.group }} can't hand its log to its archive"

      # The next snapshot needs as much room as the last one, and the log grows meanwhile.
      - alert: RaftDiskNearlyFull
        expr: >
          raftkit_disk_free_bytes < ignoring (form)
            2 * raftkit_snapshot_bytes{form="raw"} + ignoring (form) raftkit_wal_bytes + 1e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} of group {{ $labels.group }} has {{ $value | humanize1024 }}B left"

      # One command, or one that others wait for, that takes so long lets elections begin. The node's log
      # names its index.
      - alert: RaftApplySlow
        expr: >
          sum by (group, node) (increase(raftkit_apply_duration_seconds_count[15m]))
          - sum by (group, node) (increase(raftkit_apply_duration_seconds_bucket{le="1"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "a command took the state machine of node {{ $labels.node }} of group {{ $labels.group }} more than a second"

      # What the leader can't mend alone: an emptied node that it may not take back (2, 3), or a voter
      # that is gone while nobody stands by (7).
      - alert: RaftMemberNeedsOperator
        expr: raftkit_care_waits_for == 2 or raftkit_care_waits_for == 3 or raftkit_care_waits_for == 7
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} lacks a voter; the status page of node {{ $labels.node }} says what to do"

      # A new or emptied voter that never catches up: it does not run, or its address is wrong. Raise
      # the time if a snapshot of your state takes longer to arrive.
      - alert: RaftVoterStaysAway
        expr: max by (group) (raftkit_voters_away) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} still waits for a voter to come; its leader's status page says which"

      # A file's value is the earliest expiry in its chain, which may be that of an intermediate CA.
      # Of files alone: a peer's is the one that it connected with, perhaps long before a renewal.
      - alert: RaftCertificateEndsSoon
        expr: raftkit_certificate_not_after_seconds{file!=""} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} of node {{ $labels.node }} ends within 14 days: renew it"

      - alert: RaftCertificateEnds
        expr: raftkit_certificate_not_after_seconds{file!=""} - time() < 3 * 86400
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.file }} of node {{ $labels.node }} ends within 3 days, and nobody can connect then"

      # The files before are still in force, until the next start.
      - alert: RaftReloadFails
        expr: raftkit_tls_reload_failed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} refuses its new certificates or users; its status page says why"

      - alert: RaftUsersDiffer
        expr: max by (job, group) (raftkit_users_digest) != min by (job, group) (raftkit_users_digest)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the nodes of group {{ $labels.group }} have different users files: copy one to all"

      - alert: RaftPortOpenToAll
        expr: raftkit_port_open_to_all == 1
        labels: {severity: warning}
        annotations:
          summary: "whoever reaches node {{ $labels.node }} can change the state; its status page says which port"

      - alert: RaftPeersStayPlain
        expr: raftkit_tls_cluster_both == 1
        for: 7d
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} has taken plain TCP from peers for a week: give it --tls-cluster yes"
