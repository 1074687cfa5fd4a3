# For `promtool test rules`: the alerts that take too long for tests/integration/failures.
rule_files: [../../packaging/prometheus/alerts.yml]
evaluation_interval: 5m
tests:
  # A backup's hold ends in time. Another cluster's is forgotten, and survives a restart of a node.
  - interval: 5m
    input_series:
      - {series: 'henge_topology_is_held{job="backup",node="a"}', values: 1+0x60 0 1+0x30}
      - {series: 'henge_topology_is_held{job="forgotten",node="a"}', values: 1+0x20 stale 0 1+0x70}
      - {series: 'henge_topology_is_held{job="forgotten",node="b"}', values: 1+0x90}
    alert_rule_test:
      - {alertname: HengeHoldForgotten, eval_time: 5h55m}
      - alertname: HengeHoldForgotten
        eval_time: 7h
        exp_alerts:
          - exp_labels: {job: forgotten, severity: warning}
            exp_annotations:
              summary: The topology has been on hold for 6 hours, so failed members are not re-replicated
              description: If the maintenance is over, run 'henge topology release'

  # A busy cluster is always a few seconds behind, and once further. Another one stays behind.
  - interval: 5m
    input_series:
      - {series: 'henge_replica_peer_lag_seconds{job="busy",node="a"}', values: 4 4 30 4}
      - {series: 'henge_replica_peer_lag_seconds{job="lossy",node="a"}', values: 0 20 45 0}
    alert_rule_test:
      - alertname: HengeCopyBehind
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: lossy, severity: warning}
            exp_annotations:
              summary: A member is 45s behind, so some keys have fewer copies
              description: "'henge status' names it. Keep the other members running"
      - {alertname: HengeCopyBehind, eval_time: 15m}

  # The clock starts at 0. The certificate of a expires after 14 days and an hour, and is renewed.
  - interval: 5m
    input_series:
      - series: henge_store_certificate_expiry_timestamp_seconds{node="a",file="cert_file"}
        values: 1213200+0x24 31536000+0x24
      - series: henge_store_certificate_expiry_timestamp_seconds{node="a",file="ca_file"}
        values: 31536000+0x48
      - series: henge_store_certificate_expiry_timestamp_seconds{node="b",file="ca_file"}
        values: 31536000+0x30 60+0x18
      - series: kv_tls_certificate_expiry_timestamp_seconds{instance="a"}
        values: 1213200+0x48
    alert_rule_test:
      - {alertname: HengeClientCertificateExpiring, eval_time: 55m}
      - alertname: HengeClientCertificateExpiring
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: tls_cert_file of a expires within 14 days, or has expired
              description: >-
                Replace the file, which needs no restart. If you have, see the log for why it was
                not loaded.
      - {alertname: HengeCertificateExpiring, eval_time: 55m}
      - alertname: HengeCertificateExpiring
        eval_time: 2h
        exp_alerts:
          - exp_labels: {node: a, file: cert_file, severity: warning}
            exp_annotations:
              summary: topology.cert_file of a expires in 13d 23h 0m 0s
              description: &remedy >-
                Replace the file, which needs no restart. Without it, this node cannot reach the
                topology store.
      - alertname: HengeCertificateExpiring
        eval_time: 3h
        exp_alerts:
          - exp_labels: {node: b, file: ca_file, severity: warning}
            exp_annotations: {summary: topology.ca_file of b has expired, description: *remedy}

  # a keeps pausing, which leaves its score low. b reports no condition.
  - interval: 5m
    input_series:
      - {series: 'henge_health{node="a"}', values: 0+0x4}
      - {series: 'henge_condition{node="a",name="node_slow",severity="warning"}', values: 1+0x4}
      - {series: 'henge_health{node="b"}', values: 5+0x4}
      - {series: 'henge_condition{node="b",name="node_slow",severity="warning"}', values: 0+0x4}
    alert_rule_test:
      - alertname: HengeNodeSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {node: a, severity: warning}
            exp_annotations: {summary: "a is overloaded, keeps pausing or is losing packets"}

  # One alert covers both ends of a broken link.
  - interval: 5m
    input_series:
      - {series: 'henge_condition{job="j",node="a",name="members_unreachable",severity="warning"}', values: 1+0x4}
      - {series: 'henge_condition{job="j",node="b",name="members_unreachable",severity="warning"}', values: 1+0x4}
      - {series: 'henge_condition{job="j",node="c",name="members_unreachable",severity="warning"}', values: 0+0x4}
      - {series: 'henge_members_unreachable{job="j",node="a",zone="west"}', values: 1+0x4}
      - {series: 'henge_members_unreachable{job="j",node="b",zone="east"}', values: 1+0x4}
    alert_rule_test:
      - {alertname: HengeWarningCondition, eval_time: 15m}
      - alertname: HengeLinkBroken
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: j, severity: warning}
            exp_annotations:
              summary: 2 node(s) cannot reach members that other nodes can
              description: "Zones of those members: east west"
