<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>cairn for clients</short>
  <description>Kafka, ZooKeeper and HTTP clients, and discovery by multicast DNS</description>
  <port protocol="tcp" port="2181"/>
  <port protocol="tcp" port="9092"/>
  <port protocol="tcp" port="9600"/>
  <port protocol="udp" port="5353"/>
</service>
