<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>cairn for schema registry clients</short>
  <description>Clients of the listeners in schema-registry-listen</description>
  <port protocol="tcp" port="8081"/>
</service>
