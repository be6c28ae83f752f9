# Alert rules for Prometheus: what people without an operator need to hear. docs/monitoring.md says
# what to do about each. The rules take every target that serves cairn's metrics; a node that is down
# is seen by its job's name, which must contain "cairn".
#
# severity: critical: clients are refused, or data is at risk; warning: will be, unless somebody acts;
# info: good to know.
groups:
  - name: cairn
    rules:
      - alert: CairnNodeDown
        expr: up{job=~".*cairn.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: Start it, or see why Prometheus cannot reach it. `cairn cluster status` on another node tells what the others see.

      - alert: CairnNoQuorum
        expr: cairn_ensemble_serving == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} hears too few nodes: nothing can be written there"
          description: Start the nodes that are missing, or repair their network. `cairn doctor` names them.

      - alert: CairnNotReady
        expr: cairn_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} serves no clients"
          description: "`cairn doctor` says why."

      - alert: CairnPartitionsWithoutLeader
        expr: max by (job) (cairn_offline_partitions) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader, and cannot be read or written"
          description: Start the nodes that hold them. `cairn doctor` names the partitions.

      - alert: CairnAcksAllRefused
        expr: cairn_under_min_isr_partitions > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} refuse records with acks=all"
          description: They have fewer in-sync replicas than min.insync.replicas. Start the nodes that are missing.

      - alert: CairnUnderReplicated
        expr: cairn_under_replicated_partitions > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} lack a replica in sync"
          description: A node is missing or too slow. `cairn doctor` says which.

      - alert: CairnLogDirectoryFailed
        expr: cairn_offline_replicas > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot serve {{ $value }} replicas"
          description: Look at its disk and its log. Replace the disk if it reports errors; other nodes lead meanwhile.

      - alert: CairnDiskNearlyFull
        expr: cairn_disk_free_bytes / cairn_disk_size_bytes < 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.path }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          description: Producers are refused when it is full. Delete topics, or shorten retention.ms; or delete other files.

      - alert: CairnProduceRefused
        expr: increase(cairn_log_refused_full_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses records: the disk of {{ $labels.dir }} is full"
          description: Delete topics or records, or make room. The node goes on by itself.

      - alert: CairnCorruption
        expr: cairn_corruption_unresolved > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has corrupt data that it could not repair"
          description: Run `cairn doctor`. It names the node with a good copy, or the offsets that are lost.

      - alert: CairnNoRoomForZnodes
        expr: cairn_ensemble_short_of_space > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "ZooKeeper clients of {{ $labels.instance }} can write little or nothing: the disk is nearly full"
          description: Delete topics, znodes or other files.

      - alert: CairnRecordsRemovedEarly
        expr: increase(cairn_log_budget_removed_bytes_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} removes oldest records before their time"
          description: The disk is more than 80 % full. Make room, or shorten retention.ms to what is needed.

      - alert: CairnDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, device, le) (rate(cairn_syncer_round_seconds_bucket[10m]))) > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow: one flush in a hundred takes {{ $value | humanizeDuration }} or more"
          description: Each acknowledged record waits for a flush. Look for other programs that write, or for a card that fails.

      - alert: CairnMachineStrained
        expr: cairn_machine_strain{by!~"disk|disk_speed"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has trouble with its {{ $labels.by }}"
          description: "`cairn doctor` there says what is short, and what to do."

      - alert: CairnClockNotSynchronised
        expr: cairn_clock_synchronised == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is not synchronised"
          description: Run an NTP client there, or start the node with --clock trusted if something else keeps the clock right.

      - alert: CairnSettingWithoutEffect
        expr: cairn_setting_without_effect == 1
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "The setting {{ $labels.setting }} of {{ $labels.instance }} has no effect"
          description: "`cairn doctor` says why. Remove the setting if that is fine."

      - alert: CairnConsumersBehind
        expr: sum by (job, group, topic) (min_over_time(cairn_group_lag_records[30m])) > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value }} records behind in {{ $labels.topic }}, and has been for half an hour"
          description: Its consumers are gone or too slow. `cairn group describe {{ $labels.group }}` tells more.

      - alert: CairnZnodesDiffer
        expr: increase(digest_mismatches_count[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The znodes of {{ $labels.instance }} differed from the others', and were fetched anew"
          description: Look at its memory and its disk.
