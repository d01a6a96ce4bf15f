/* The connectors for topics of Apache Kafka. */
#include "plan.h"

static bool is_part(mr_records records) { return records == MR_TEXT || records == MR_JSON || records == MR_BYTES; }

static mr_connector kafka(mr_kafka topic, mr_value options) {
  if (!topic.brokers) mr_fail("mr_kafka needs `brokers`, such as \"localhost:9092\"");
  if (!is_part(topic.key) || !is_part(topic.value)) mr_fail("the keys and values of Kafka are MR_TEXT, MR_JSON or MR_BYTES");
  mr_value brokers = mr_text(topic.brokers ? topic.brokers : "");
  options = mr_with_member(options, "properties", mr_with_member(mr_member(options, "properties"), "bootstrap.servers", brokers));
  if (topic.format) options = mr_with_member(options, "format", mr_text(topic.format));
  return (mr_connector){"kafka", topic.format ? MR_JSON : topic.value, options, topic.is_whole, topic.key, 0};
}

mr_connector mr_read_kafka(mr_kafka topic) {
  mr_value options = mr_options(topic.options);
  /* Only a source has a format for JSON. A sink writes it as raw bytes. */
  if (!topic.format && topic.value == MR_JSON) topic.format = "json";
  return kafka(topic, topic.topic ? mr_with_member(options, "topics", mr_list(1, mr_text(topic.topic))) : options);
}

mr_connector mr_write_kafka(mr_kafka topic) {
  mr_value options = mr_options(topic.options);
  return kafka(topic, topic.topic ? mr_with_member(options, "topic", mr_text(topic.topic)) : options);
}
