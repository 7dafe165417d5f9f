# Alerts that wait for days. Evaluating all rules once a minute for that long would make the test slow.
rule_files: [../../examples/prometheus/alerts.yml]
evaluation_interval: 1h

tests:
  - name: a move to TLS may take a week
    interval: 4m
    input_series:
      - {series: 'raftkit_tls_cluster_both{group="1",node="1"}', values: '1x2600'}
    alert_rule_test:
      - {eval_time: 6d, alertname: RaftPeersStayPlain, exp_alerts: []}
      - eval_time: 169h
        alertname: RaftPeersStayPlain
        exp_alerts:
          - exp_labels: {severity: warning, group: "1", node: "1"}
            exp_annotations: {summary: "Node 1 has allowed unencrypted peer connections for a week. Restart it with --tls-cluster yes"}
