<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>cairn for MQTT clients</short>
  <description>Clients of the listeners in mqtt-listen</description>
  <port protocol="tcp" port="1883"/>
  <port protocol="tcp" port="8883"/>
</service>
