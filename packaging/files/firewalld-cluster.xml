<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>cairn between nodes</short>
  <description>Other nodes of the cluster, and discovery by multicast DNS</description>
  <port protocol="tcp" port="9601"/>
  <port protocol="udp" port="5353"/>
</service>
