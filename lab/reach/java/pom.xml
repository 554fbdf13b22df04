<?xml version="1.0" encoding="UTF-8"?>
<!-- Only fetches jars: JaCoCo's agent, and its analyzer, which brings ASM. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>kafka-conform</groupId>
  <artifactId>kafka-reach</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties><jacoco.version>0.8.16</jacoco.version></properties>
  <dependencies>
    <dependency>
      <groupId>org.jacoco</groupId>
      <artifactId>org.jacoco.agent</artifactId>
      <version>${jacoco.version}</version>
      <classifier>runtime</classifier>
    </dependency>
    <dependency>
      <groupId>org.jacoco</groupId>
      <artifactId>org.jacoco.core</artifactId>
      <version>${jacoco.version}</version>
    </dependency>
  </dependencies>
</project>
