<?xml version="1.0" encoding="UTF-8"?>
<!-- Resolves one of Debezium's connectors, which the properties `connector` and `debezium` name. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek</groupId>
  <artifactId>debezium</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <repositories>
    <!-- Turns off a second repository that Debezium's own files name. -->
    <repository>
      <id>confluent</id>
      <url>file:///nonexistent</url>
      <releases><enabled>false</enabled></releases>
      <snapshots><enabled>false</enabled></snapshots>
    </repository>
  </repositories>
  <dependencies>
    <dependency><groupId>io.debezium</groupId><artifactId>debezium-connector-${connector}</artifactId><version>${debezium}</version></dependency>
    <!-- Hibernate loads the modules of Jackson, and would find these only in the worker, beside another Jackson. -->
    <dependency><groupId>com.fasterxml.jackson.module</groupId><artifactId>jackson-module-blackbird</artifactId><version>2.19.0</version></dependency>
    <dependency><groupId>com.fasterxml.jackson.datatype</groupId><artifactId>jackson-datatype-jdk8</artifactId><version>2.19.0</version></dependency>
    <dependency><groupId>com.fasterxml.jackson.module</groupId><artifactId>jackson-module-jakarta-xmlbind-annotations</artifactId><version>2.19.0</version></dependency>
  </dependencies>
  <profiles>
    <profile>
      <id>scripts</id>
      <activation><property><name>connector</name><value>postgres</value></property></activation>
      <dependencies>
        <dependency>
          <groupId>io.debezium</groupId><artifactId>debezium-scripting</artifactId><version>3.3.1.Final</version>
          <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
        </dependency>
        <dependency><groupId>org.apache.groovy</groupId><artifactId>groovy-jsr223</artifactId><version>4.0.27</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
