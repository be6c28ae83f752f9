# Prometheus recording rules that give cairn's metrics the names that Kafka's dashboards and alerts use.
groups:
  # The names of the JMX exporter, with its example rules for Kafka.
  - name: cairn-as-jmx-exporter
    rules:
      - record: kafka_controller_kafkacontroller_activecontrollercount
        expr: cairn_active_controller
      - record: kafka_controller_kafkacontroller_offlinepartitionscount
        expr: cairn_offline_partitions * cairn_active_controller
      - record: kafka_controller_kafkacontroller_activebrokercount
        expr: cairn_brokers * cairn_active_controller
      - record: kafka_controller_kafkacontroller_globaltopiccount
        expr: cairn_topics * cairn_active_controller
      - record: kafka_controller_kafkacontroller_globalpartitioncount
        expr: cairn_partitions * cairn_active_controller
      - record: kafka_controller_controllerstats_uncleanleaderelections_total
        expr: cairn_unclean_leader_elections_total
      - record: kafka_server_replicamanager_underreplicatedpartitions
        expr: cairn_under_replicated_partitions
      - record: kafka_server_replicamanager_underminisrpartitioncount
        expr: cairn_under_min_isr_partitions
      - record: kafka_server_replicamanager_atminisrpartitioncount
        expr: cairn_at_min_isr_partitions
      - record: kafka_server_replicamanager_reassigningpartitions
        expr: cairn_reassigning_partitions
      - record: kafka_server_replicamanager_isrshrinks_total
        expr: cairn_isr_shrinks_total
      - record: kafka_server_replicamanager_isrexpands_total
        expr: cairn_isr_expands_total
      - record: kafka_server_brokertopicmetrics_messagesin_total
        expr: cairn_topic_received_records_total
      - record: kafka_server_brokertopicmetrics_bytesin_total
        expr: cairn_topic_received_bytes_total
      - record: kafka_server_brokertopicmetrics_bytesout_total
        expr: cairn_topic_sent_bytes_total
      - record: kafka_network_requestmetrics_requests_total
        expr: sum without (api) (label_replace(cairn_kafka_requests_total, "request", "$1", "api", "(.*)"))
  # The names of kafka_exporter.
  - name: cairn-as-kafka-exporter
    rules:
      - record: kafka_brokers
        expr: max without (instance) (cairn_brokers)
      - record: kafka_consumergroup_lag
        expr: max without (group, instance) (label_replace(cairn_group_lag_records, "consumergroup", "$1", "group", "(.*)"))
      - record: kafka_consumergroup_lag_sum
        expr: sum without (partition) (max without (group, instance) (label_replace(cairn_group_lag_records, "consumergroup", "$1", "group", "(.*)")))
