#!/bin/bash
# The Kafka bridge with three brokers of Apache Kafka 4 and one of 3.9. Needs Java 17, Maven and namespaces.
# Run directly, it takes pytest's options.
. "$(dirname "$0")/../build_lib.sh"

hash java mvn 2>/dev/null || skip_step "this step needs the packages default-jre-headless and maven"
place=$PWD/build/kafka
for version in 4.4.0 3.9.2; do
	jars=$place/${version%%.*}
	[ ! -f "$jars/kafka_2.13-$version.jar" ] || continue
	rm -rf "$jars" && mkdir -p "$jars"
	cat >"$jars/pom.xml" <<-END
		<project>
		  <modelVersion>4.0.0</modelVersion> <groupId>test</groupId> <artifactId>broker</artifactId> <version>1</version>
		  <dependencies><dependency>
		    <groupId>org.apache.kafka</groupId> <artifactId>kafka_2.13</artifactId> <version>$version</version>
		  </dependency></dependencies>
		</project>
	END
	quietly build/kafka.log mvn --batch-mode -f "$jars/pom.xml" dependency:copy-dependencies -DoutputDirectory="$jars"
done
if ! "$place/python/bin/python3" -c 'import msgspec, pytest' 2>/dev/null; then
	tools/bootstrap --python
	python3 -m venv "$place/python"
	quietly build/kafka.log "$place/python/bin/pip" install confluent-kafka msgspec pytest
fi

build dev clusterd clusterctl extension_kafka kafka_mock kafka_lag
export CLUSTERD=$PWD/build/dev/src/daemon/clusterd CLUSTERCTL=$PWD/build/dev/tools/clusterctl/clusterctl
! once || set -- -k 'not kafka3' "$@"
KAFKA_JARS=$place PYTHONPATH=$PWD/tests/http:$PWD/sdk/python PYTHONDONTWRITEBYTECODE=1 \
	"$place/python/bin/pytest" -v -s -p no:cacheprovider tests/kafka "$@"
