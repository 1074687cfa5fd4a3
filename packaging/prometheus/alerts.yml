# Prometheus alerting rules for henge. They assume one scrape job per cluster, and HengeNodeDown
# assumes that its name is "henge". docs/operating/monitoring.md says what to do about each alert, and
# `henge status` on the affected node gives the cause and the remedy.
#
# Every condition that `henge check` reports raises an alert: either a dedicated one, or one of the
# last two rules.
groups:
  - name: henge
    rules:
      - alert: HengeNodeDown
        expr: up{job="henge"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot be scraped"}

      - alert: HengeMemberDead
        expr: >-
          max by (job) (henge_members_dead
          and ignoring (name, severity) henge_condition{name="members_down"} == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} member(s) are dead and have not been evicted"
          description: >-
            Dead members (up to 10):
            {{- range printf "topk(10, count by (member) (henge_member_down{job=%q}))" $labels.job
                | query | sortByLabel "member" }} {{ .Labels.member }}{{ end }}

      # Unlike HengeMemberDead, this includes members that were stopped gracefully.
      - alert: HengeOwnerDown
        expr: max by (job) (henge_topology_members_down) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} member(s) of the topology are down, so some keys have fewer replicas"
          description: "'henge status' has the safest next step"

      - alert: HengeStoreFailing
        expr: max by (job, name) (henge_condition{name=~"store_unreachable|store_unusable"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The topology is frozen and cannot fail over: {{ $labels.name }}"
          description: "'henge status' has the safest next step"

      - alert: HengeChangeStalled
        expr: max by (job) (henge_condition{name="change_stalled"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A topology change has stalled, and later ones are waiting for it"
          description: "'henge status' has the safest next step"

      # A member that is only catching up raises HengeWarningCondition, which waits longer.
      - alert: HengeCopyBehind
        expr: max by (job) (henge_replica_peer_lag_seconds) >= 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A member is {{ $value | humanizeDuration }} behind, so some keys have fewer copies"
          description: "'henge status' names it. Keep the other members running"

      - alert: HengeHoldForgotten
        expr: max by (job) (henge_topology_is_held) == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The topology has been on hold for 6 hours, so failed members are not re-replicated"
          description: "If the maintenance is over, run 'henge topology release'"

      - alert: HengeCertificateExpiring
        expr: henge_store_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: >-
            topology.{{ $labels.file }} of {{ $labels.node }}
            {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}
          description: "Replace the file, which needs no restart. Without it, this node cannot reach the topology store."

      - alert: HengeClientCertificateExpiring
        expr: kv_tls_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "tls_cert_file of {{ $labels.instance }} expires within 14 days, or has expired"
          description: "Replace the file, which needs no restart. If you have, see the log for why it was not loaded."

      # Compares nodes with each other, so it also catches groups that never met and therefore
      # each look healthy from the inside.
      - alert: HengeSplitBrain
        expr: >-
          count by (job) (henge_members_alive > 0)
          > max by (job) (henge_members_alive + henge_members_suspect)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes are running but none sees them all, so keys may have several owners"

      - alert: HengeCutOff
        expr: henge_is_partitioned == 1
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.node }} cannot reach a majority of its cluster"}

      - alert: HengeNetworkFault
        expr: henge_condition{name=~"udp_blocked|address_lost|address_unreachable|declared_dead|join_incomplete"} == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.node }} has a network fault: {{ $labels.name }}"}

      - alert: HengeLinkBroken
        expr: count by (job) (henge_condition{name="members_unreachable"} == 1)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} node(s) cannot reach members that other nodes can"
          description: >-
            Zones of those members:
            {{- range printf "topk(10, sum by (zone) (henge_members_unreachable{job=%q}))" $labels.job
                | query | sortByLabel "zone" }} {{ or .Labels.zone "(none)" }}{{ end }}

      - alert: HengeDisagreement
        expr: henge_agreement_permille < 1000
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "The view of {{ $labels.node }} is out of sync with its peers"}

      - alert: HengeRingsDiffer
        expr: henge_condition{name="rings_differ"} == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.node }} and its peers assign keys to different owners"}

      # henged exits when it loses its name, usually before the next scrape. The node that keeps
      # the name reports name_contested.
      - alert: HengeNameConflict
        expr: >-
          henge_has_name_conflict == 1
          or max without (name, severity) (henge_condition{name="name_contested"}) == 1
        labels: {severity: critical}
        annotations: {summary: "Two processes were started with the name {{ $labels.node }}"}

      - alert: HengeSlowNews
        expr: histogram_quantile(0.5, sum by (job, le) (rate(henge_convergence_seconds_bucket[10m]))) > 2.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Membership changes take a median of {{ $value | humanizeDuration }} to propagate"

      - alert: HengeNodeSlow
        expr: max without (name, severity) (henge_condition{name="node_slow"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.node }} is overloaded, keeps pausing or is losing packets"}

      - alert: HengeTableFull
        expr: max without (name, severity) (henge_condition{name="member_table_full"}) == 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.node }} is rejecting members: raise members_max on every node"}

      - alert: HengeRingTooLarge
        expr: max without (name, severity) (henge_condition{name="ring_too_large"}) == 1
        labels: {severity: critical}
        annotations: {summary: "The ring of {{ $labels.node }} is stale because the new one is too large"}

      - alert: HengeOtherKey
        expr: rate(henge_packets_forged_total[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.node }} is receiving packets with the wrong cluster key or label"}

      - alert: HengeCriticalCondition
        expr: >-
          henge_condition{severity="critical",
            name!~"no_majority|isolated|name_conflict|member_table_full|ring_too_large|rings_differ",
            name!~"udp_blocked|address_lost|address_unreachable|join_incomplete|store_unusable",
            name!="declared_dead"} == 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.node }} reports {{ $labels.name }}"}

      - alert: HengeWarningCondition
        expr: >-
          henge_condition{severity="warning",
            name!~"members_down|views_differ|node_slow|name_contested|store_unreachable|change_stalled",
            name!="members_unreachable"} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.node }} reports {{ $labels.name }}"}
