<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>millrace</groupId>
    <artifactId>millrace-parent</artifactId>
    <version>0.1.0</version>
    <relativePath>../../sdk/java/pom.xml</relativePath>
  </parent>
  <groupId>flights</groupId>
  <artifactId>flights-java</artifactId>
  <version>0.1.0</version>

  <properties>
    <millrace.mainClass>flights.Flights</millrace.mainClass>
    <millrace.sdk>${project.basedir}/../../sdk/java</millrace.sdk>
    <maven.compiler.failOnWarning>true</maven.compiler.failOnWarning>
  </properties>
</project>
