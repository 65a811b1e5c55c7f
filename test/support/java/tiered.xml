<?xml version="1.0" encoding="UTF-8"?>
<!-- Plug-ins for tiered storage, without the jars that Apache Kafka brings. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek</groupId>
  <artifactId>tiered</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId><artifactId>kafka-storage</artifactId><version>4.4.0</version><classifier>test-fixtures</classifier>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency><groupId>io.aiven</groupId><artifactId>tiered-storage-for-apache-kafka-core</artifactId><version>1.0.0</version></dependency>
    <dependency><groupId>io.aiven</groupId><artifactId>tiered-storage-for-apache-kafka-storage-filesystem</artifactId><version>1.0.0</version></dependency>
  </dependencies>
</project>
