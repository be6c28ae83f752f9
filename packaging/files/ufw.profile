[cairn]
title=cairn for clients
description=Kafka, ZooKeeper and HTTP clients, and discovery by multicast DNS
ports=2181,9092,9600/tcp|5353/udp

[cairn-cluster]
title=cairn between nodes
description=Other nodes of the cluster, and discovery by multicast DNS
ports=9601/tcp|5353/udp

[cairn-mqtt]
title=cairn for MQTT clients
description=Clients of the listeners in mqtt-listen
ports=1883,8883/tcp

[cairn-schema-registry]
title=cairn for schema registry clients
description=Clients of the listeners in schema-registry-listen
ports=8081/tcp
