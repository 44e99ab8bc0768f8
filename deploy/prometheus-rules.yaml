# Alerts for Prometheus: name this file in rule_files. Each says what to do; docs/node/troubleshooting.md has more.
groups:
  - name: raftnode
    rules:
      - alert: RaftnodeNoLeader
        expr: max by (job) (raftnode_leader_known) == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "No node of {{ $labels.job }} knows a leader, so reads and writes fail. See raftnode status --all."}
      # What nodes tell of themselves is gone with them: so this asks Prometheus which jobs had nodes within a week.
      - alert: RaftnodeAllDown
        expr: max by (job) (up) == 0 and on (job) group by (job) (last_over_time(raftnode_leader_known[7d]))
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "No node of {{ $labels.job }} responds, so reads and writes fail. Restart the nodes."}
      - alert: RaftnodeMemberSilent
        expr: raftnode_peer_up == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Member {{ $labels.peer }} does not respond to the leader. Start it, or replace it."}
      - alert: RaftnodeNextFailureEndsService
        expr: raftnode_survives_failures == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "One more failure will stop all reads and writes in {{ $labels.job }}."}
      - alert: RaftnodeMemberBehind
        expr: raftnode_peer_lag > 10000
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Member {{ $labels.peer }} is {{ $value }} entries behind and does not catch up."}
      - alert: RaftnodeDiskLow
        expr: raftnode_disk_low == 1
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.instance }} is nearly full: as the leader it rejects writes. Free some space."}
      - alert: RaftnodeSessionsNearLimit
        expr: raftnode_sessions > 0.8 * raftnode_sessions_max or raftnode_session_bytes > 0.8 * raftnode_session_bytes_max
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The session limit is nearly reached. Run raftnode sessions to see who holds them."}
      - alert: RaftnodeCertificateEndsSoon
        expr: raftnode_certificate_end_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.instance }} for {{ $labels.of }} expires in {{ $value | humanizeDuration }}."}
      - alert: RaftnodeNoBackup
        expr: time() - max by (job) (raftnode_last_backup_timestamp_seconds) > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The last backup of {{ $labels.job }} is older than two days."}
      - alert: RaftnodeSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(raftnode_save_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.instance }} is slow to sync entries. If the node is the leader, transfer leadership."}
