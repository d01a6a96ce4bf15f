// Kafka, and an argument
//
// Copies a topic, with each record's user as its new key. The value `null` is a tombstone.
//
//     millrace tenant allow default kafka=kafka:9092
//     millrace deploy rekeyed rekeyed.js -- --brokers kafka:9092

import { application, kafka } from "millrace";

export const functions = application((env, args) => {
  const brokers = args.get("brokers");
  env
    .read(kafka.records(brokers, "orders", { value: "json" }), { uid: "orders" })
    .filter(({ value }) => value !== null)
    .map(({ value, headers }) => ({ key: value.user, value, headers }))
    .write(kafka.writeRecords(brokers, "by-user", { value: "json" }), { uid: "by-user" });
});
