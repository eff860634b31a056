export interface KitOptions {
  /** Topics to create: their names, or each name with its partition count. */
  topics?: readonly string[] | Readonly<Record<string, number>>;
  /** The partition count of the listed topics that have none, and of automatically created topics. */
  partitions?: number;
  /** The number of brokers, from 1 to 9. */
  brokers?: number;
  /** The Kafka release to behave like, such as "3.9" or "3.9-zookeeper". */
  version?: string;
  /** Uses Kafka's timings instead of pykbroker's shorter ones. */
  kafkaTiming?: boolean;
  /** The project file to start from, or false for none (default: pykbroker.toml in the working directory or above). */
  project?: string | boolean;
  /** If false, the kit has the project's topics and schemas, but not its records. */
  projectRecords?: boolean;
  /** A file or a name of `pykbroker snapshot save` to start from. A relative path begins at the working directory. */
  snapshot?: string;
  /** SASL passwords by user name. If an authorizer is set, the first user is a super user. */
  users?: Readonly<Record<string, string>>;
  /** Broker settings, by their names in Kafka. */
  settings?: Readonly<Record<string, string | number | bigint | boolean>>;
}

/** A string if the bytes are valid UTF-8, and otherwise a Buffer. */
export type Bytes = string | Uint8Array;

export interface KafkaRecord {
  topic: string;
  partition: number;
  offset: number;
  /** Milliseconds since 1970. */
  timestamp: number;
  key: Bytes | null;
  value: Bytes | null;
  headers: [name: string, value: Bytes | null][];
  /** The decoded value, if it has a schema. An integer that a number cannot hold exactly is a bigint. */
  decoded?: unknown;
  decodedKey?: unknown;
  decodedError?: string;
  decodedKeyError?: string;
}

export interface TopicOptions {
  partitions?: number;
  replicas?: number;
  settings?: KitOptions["settings"];
}

export interface ProduceOptions {
  key?: unknown;
  /** An array as a value gives one header for each item. */
  headers?: Readonly<Record<string, unknown>> | Iterable<readonly [string, unknown]>;
  partition?: number;
  /** A Date, or milliseconds since 1970. */
  timestamp?: Date | number | bigint | string;
  partitioner?: "java" | "librdkafka" | "sarama";
  /** The subject whose latest version encodes the value. */
  schema?: string;
  /** The subject whose latest version encodes the key. */
  keySchema?: string;
  /** The value's Protobuf message, if the schema has several. */
  message?: string;
}

export interface WaitOptions {
  /** Default: 10,000. */
  timeoutMs?: number;
}

export interface TraceOptions {
  /** Counts the id only in these places: "key", or the names of headers and fields. */
  names?: readonly string[];
  /** A glob for the topics to search (default: all). */
  topics?: string;
  /** The time to search from: an age such as "5m", a time of day or a date. */
  start?: string;
  /** Finds only whole values, so that 4 does not find "order:4" (default: false). */
  exact?: boolean;
}

/** A group's commit in the partition of a traced record. */
export interface GroupCommit {
  group: string;
  /** Whether the group has committed a later offset. It may have processed the record, or skipped it. */
  isPast: boolean;
  committed: number | null;
  members: number;
}

export interface TracedRecord {
  topic: string;
  partition: number;
  offset: number;
  /** Milliseconds since 1970. */
  timestamp: number;
  /** The difference to the previous record's timestamp, or null for the first record. */
  gapMs: number | null;
  /** "key", "value", "text" for a word in a text, the names of headers, and the paths of fields. */
  foundIn: string[];
  transaction: "committed" | "aborted" | "open" | null;
  /** The groups that read the topic. */
  groups: GroupCommit[];
  /** The decoded value as text, cut after 2,000 characters, or null for a tombstone. */
  value: string | null;
  /** False if the id is only a part of a text, or a name. */
  isWhole: boolean;
}

export interface GenerateOptions {
  /** The field that holds the record key. */
  key?: string;
  /** The default derives from the topic's name and its first `{n}`, so each run of a test gets the same records. */
  seed?: number;
  /** Spreads the timestamps and `{now}` over a past duration, such as "2h". */
  over?: string;
  /** The subject whose latest version encodes the values (default: the project's schema for the topic). */
  schema?: string;
  keySchema?: string;
  /** Selects one of several Protobuf messages. */
  message?: string;
  keyMessage?: string;
}

export interface SqlOptions {
  /** Leaves out the records that cannot be decoded, with a notice, instead of failing (default: false). */
  skipUndecodable?: boolean;
}

/** A temporary broker or cluster, with its own data and ports. */
export interface Kit {
  /** The addresses, separated by commas. */
  readonly bootstrapServers: string;
  /** The same addresses as an array, which KafkaJS takes. */
  readonly brokers: string[];
  readonly schemaRegistryUrl: string;
  /** Creates a topic and returns its name, which is generated if none is given. */
  createTopic(name?: string, options?: TopicOptions): Promise<string>;
  /** Returns the names of all topics except the internal ones. */
  topics(): Promise<string[]>;
  /**
   * Writes one record: bytes unchanged, a string as UTF-8, and null as a tombstone.
   * Any other value is encoded with the project's schema for the topic, or else as JSON.
   */
  produce(topic: string, value: unknown, options?: ProduceOptions): Promise<KafkaRecord>;
  /**
   * Returns the topic's records, or none if it does not exist.
   * Those of open and aborted transactions are left out unless `committed` is false.
   */
  records(topic: string, options?: { partition?: number; committed?: boolean }): Promise<KafkaRecord[]>;
  /** Waits until the topic has at least `count` records (default: 1), and returns all of them. */
  waitForRecords(topic: string, count?: number, options?: WaitOptions): Promise<KafkaRecord[]>;
  /** Waits until the group has committed all records, in `topic` or in all of its topics. */
  waitUntilConsumed(group: string, topic?: string, options?: WaitOptions): Promise<void>;
  /**
   * Moves the offsets of a group without members, in all partitions of the topic.
   * `to` is "start" (the default), "end", an offset, the last records (-10), an age ("5m") or a time.
   */
  resetOffsets(group: string, topic: string, to?: string | number | bigint): Promise<void>;
  /**
   * Writes `count` random records (default: 10), as `pykbroker generate` does, and returns their number.
   * `rules` has a rule for each field. With a schema, no rule is needed.
   */
  generate(
    topic: string,
    rules?: Readonly<Record<string, string>>,
    count?: number,
    options?: GenerateOptions,
  ): Promise<number>;
  /** Returns the records of all topics that have the id as a word in their key, headers or value, oldest first. */
  trace(id: string | number | bigint, options?: TraceOptions): Promise<TracedRecord[]>;
  /**
   * Runs one SELECT over the topics that it names. `parameters` is an array for `?`, or an object for `$name`.
   * In a row, a decimal or a time is a string. An integer that a number cannot hold exactly is a bigint.
   */
  sql<Row = Record<string, unknown>>(
    query: string,
    parameters?: readonly unknown[] | Readonly<Record<string, unknown>>,
    options?: SqlOptions,
  ): Promise<Row[]>;
  /** Runs any operation of the HTTP API. Arguments and result have the API's names and units. */
  call<Result = unknown>(operation: string, args?: Readonly<Record<string, unknown>>): Promise<Result>;
}

export interface StartedKit extends Kit {
  /** Prints the broker's diagnoses, stops the kit and deletes its data. Rejects if a broker has crashed. */
  close(): Promise<void>;
}

/** Starts a kit, which the caller closes. */
export function startKafka(options?: KitOptions): Promise<StartedKit>;

/** Gives each test of this file or `describe` a new kit. The result stands for the kit of the running test. */
export function useKafka(options?: KitOptions): Kit;
