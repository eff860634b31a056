package pykbroker.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.Base64;
import java.util.List;
import java.util.Map;

/** A stored record. Two records are equal if all their fields are. */
public final class KitRecord {
    private final Map<?, ?> fields;

    KitRecord(Object fields) {
        this.fields = (Map<?, ?>) fields;
    }

    /** A record header. Its value may be null. */
    public record Header(String name, byte[] value) {
    }

    public String topic() {
        return (String) fields.get("topic");
    }

    public int partition() {
        return ((Long) fields.get("partition")).intValue();
    }

    public long offset() {
        return (Long) fields.get("offset");
    }

    /** Returns the milliseconds since 1970. */
    public long timestamp() {
        return (Long) fields.get("timestamp");
    }

    /** Returns the key as text, or null. Throws IllegalStateException if it is not UTF-8. */
    public String key() {
        return text("key");
    }

    /** Returns the value as text, or null for a tombstone. Throws IllegalStateException if it is not UTF-8. */
    public String value() {
        return text("value");
    }

    public byte[] keyBytes() {
        return bytes(fields.get("key"));
    }

    public byte[] valueBytes() {
        return bytes(fields.get("value"));
    }

    public List<Header> headers() {
        return ((List<?>) fields.get("headers")).stream().map(pair -> (List<?>) pair)
            .map(pair -> new Header(new String(bytes(pair.get(0)), UTF_8), bytes(pair.get(1)))).toList();
    }

    /** Returns the value decoded with its schema. Throws IllegalStateException if that is not possible. */
    public Object decoded() {
        return decoded("decoded", "value");
    }

    /** Returns the key decoded with its schema. Throws IllegalStateException if that is not possible. */
    public Object decodedKey() {
        return decoded("decoded_key", "key");
    }

    private Object decoded(String name, String part) {
        if (fields.containsKey(name) || fields.get(part) == null) {
            return fields.get(name);
        }
        Object error = fields.get(name + "_error");
        throw new IllegalStateException(error == null ? "The " + part + " has no schema: " + this : error.toString());
    }

    private String text(String part) {
        byte[] bytes = bytes(fields.get(part));
        try {
            return bytes == null ? null : UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
        } catch (CharacterCodingException error) {
            throw new IllegalStateException("The " + part + " is not UTF-8: use " + part + "Bytes()", error);
        }
    }

    private static byte[] bytes(Object json) {
        if (json instanceof Map<?, ?> binary) {
            return Base64.getDecoder().decode((String) binary.get("base64"));
        }
        return json == null ? null : ((String) json).getBytes(UTF_8);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof KitRecord record && fields.equals(record.fields);
    }

    @Override
    public int hashCode() {
        return fields.hashCode();
    }

    @Override
    public String toString() {
        return Json.write(fields);
    }
}
