[cairn]
title=cairn for clients
description=Kafka, ZooKeeper and HTTP clients, and discovery by multicast DNS
ports=2181,9092,9600/tcp|5353/udp

[cairn-cluster]
title=cairn between nodes
description=Other nodes of the cluster, and discovery by multicast DNS
ports=9601/tcp|5353/udp
