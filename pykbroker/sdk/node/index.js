"use strict";

const { startKafka } = require("./lib/kit.js");
const { useKafka } = require("./lib/use-kafka.js");

module.exports = { startKafka, useKafka };
