# Prometheus alert rules. templates/monitoring.yaml fills in the upper-case placeholders.
groups:
  - name: belvedere
    rules:
      - alert: BelvedereNodeUnreachable
        expr: up{$PODS} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.pod }}. Its log says whether it waits for an operator."
      - alert: BelvedereClusterDown
        expr: absent(belvedere_uptime_seconds{$PODS})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No node of $NAME in $NAMESPACE reports metrics."
      - alert: BelvedereNodeDown
        expr: min by (namespace, cassandra_cluster, endpoint) (cassandra_endpoint_active{$PODS}) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The node at {{ $labels.endpoint }} is marked as down."
      - alert: BelvedereNodeAiling
        expr: max by (namespace, cassandra_cluster, endpoint, cause) (belvedere_endpoint_ailing_seconds{$PODS}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The node at {{ $labels.endpoint }} is up, but has been ailing for {{ $value | humanizeDuration }} ({{ $labels.cause }})."
      - alert: BelvedereReplicaIncomplete
        expr: belvedere_incomplete_tables{$PODS} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.pod }} has incomplete ranges. Run nodetool refill there."
      - alert: BelvedereRequestsUnavailable
        expr: rate(cassandra_client_request_unavailable_exceptions_total{$PODS}[2m]) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.pod }} rejects requests because too few replicas are up."
      - alert: BelvedereRequestsTimingOut
        expr: rate(cassandra_client_request_timeouts_total{$PODS}[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Requests time out on {{ $labels.pod }}."
      - alert: BelvedereNodeOverloaded
        expr: belvedere_event_loop_delay_seconds{$PODS,quantile="0.99"} > 0.25
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.pod }} is delayed by more than 250 ms."
      - alert: BelvedereViewBacklog
        expr: belvedere_view_pending_updates{$PODS} > 100000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The view {{ $labels.keyspace }}.{{ $labels.view }} is behind on {{ $labels.pod }}."
      - alert: BelvedereTableNotFilled
        expr: belvedere_view_fill_failing_seconds{$PODS} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The view {{ $labels.keyspace }}.{{ $labels.view }} fails to fill its table. See stage_error in system_views.view_status."
      - alert: BelvedereViewOutdated
        expr: max by (keyspace, view) (belvedere_view_outdated{$PODS}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The view {{ $labels.keyspace }}.{{ $labels.view }} lacks the corrections of this release. See advice in system_views.view_status."
      - alert: BelvedereClockSkew
        expr: abs(belvedere_endpoint_clock_skew_seconds{$PODS}) >= 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.pod }} and {{ $labels.endpoint }} differ by two seconds or more."
      - alert: BelvedereUnexpectedErrors
        expr: increase(cassandra_storage_exceptions_total{$PODS}[15m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.pod }} has logged an unexpected error."
      - alert: BelvedereVolumeFilling
        expr: >-
          kubelet_volume_stats_available_bytes{namespace="$NAMESPACE",persistentvolumeclaim=~"data-$NAME-[0-9]+"}
          / kubelet_volume_stats_capacity_bytes < 0.2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Less than 20% of {{ $labels.persistentvolumeclaim }} is free."
      - alert: BelvedereBackupFailing
        expr: >-
          kube_cronjob_status_last_schedule_time{namespace="$NAMESPACE",cronjob="$NAME-backup"}
          unless kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "The scheduled backup of $NAME has been overdue for six hours."
