<?xml version="1.0" encoding="UTF-8"?>
<!-- Resolves Jikkou's planner for topics. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek</groupId>
  <artifactId>jikkou</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>io.streamthoughts</groupId><artifactId>jikkou-provider-kafka</artifactId><version>0.34.0</version></dependency>
  </dependencies>
</project>
