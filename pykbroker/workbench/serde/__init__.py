"""Records as users see them, and their formats. The commands, the test kit, the HTTP API and the rules share this.

Records
  record        Record, as it is read, and NewRecord, as it is written
  position      positions in a partition as users type them: start, -10, 5m, 14:00
  partitioners  chooses the partition of a record; the key hashes of the client libraries
  batches       encodes new records as batches
  temporary/    keeps and sorts records in temporary files

Keys and values
  framing         Confluent's framing: the schema id or GUID before the data, or in a header
  data_types      the declared types of data without a schema id: long, integer, a schema file or a subject
  type_codecs     their encoders and decoders: Avro's framings, a subject's other versions, Protobuf's length prefix;
                  its module `windows` has the windowed keys of Kafka Streams and ksqlDB
  decoding        the decoder and the encoder: by a schema or a type, or as plain JSON
  schema_cache    parses the schemas of any registry with their references, and caches them
  schema_file     reads a schema file: its encoding, its format, and a REST body around it
  schema_type     infers the format of a schema from its text
  filtering/      selects records by their fields, such as customer.id = 7, or by an id
  json_bytes      bytes as JSON: text, or {"base64": ...}

Files
  saved_schema  a schema with its id and version, as saved topics store it
  saved_topic   the format of save and load
  input_file    the input of produce, fill(), an upload or a project: lines or rows, with keys and schemas
  encoders      chooses the schemas or types that encode a file
  dumps/        the JSON of kcat, rpk, kafkactl, the web consoles and consume --json, and records written by hand
  file_records  turns the rows of a JSON or CSV file into records
  schema_records  does the same with schemas for keys and values
  options       ReadOptions: the user's choices for a file. FrontEnd: how messages spell them
  text          bytes to lines: encodings, line ends, binary files, Markdown fences
  damage        names what has happened to a file that cannot be read
  json_file     the values of JSON lines or of a JSON document
  json_blocks   a faster way to the records of ordinary JSON lines
  csv_cells     lines to rows of cells
  csv_layout/   finds the header and the delimiter
  csv_file      CSV rows as objects
  cells/        CSV cells as the types of a schema's fields
"""
