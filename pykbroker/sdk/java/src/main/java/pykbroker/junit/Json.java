package pykbroker.junit;

import static java.util.stream.Collectors.joining;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Converts between JSON text and maps, lists, strings, numbers, booleans and null. */
final class Json {
    private final String text;
    private int position;

    private Json(String text) {
        this.text = text;
    }

    /** Returns the JSON text. Bytes become {@code {"base64": ...}}, and a duration becomes seconds. */
    static String write(Object value) {
        return switch (value) {
            case null -> "null";
            case Boolean _, Number _ -> value.toString();
            case CharSequence characters -> quote(characters.toString());
            case byte[] bytes -> write(Map.of("base64", Base64.getEncoder().encodeToString(bytes)));
            case Duration duration -> write(duration.getSeconds() + duration.getNano() / 1e9);
            case Object[] items -> write(Arrays.asList(items));
            case Collection<?> items -> items.stream().map(Json::write).collect(joining(",", "[", "]"));
            case Map<?, ?> fields -> fields.entrySet().stream()
                .map(field -> quote(field.getKey().toString()) + ":" + write(field.getValue()))
                .collect(joining(",", "{", "}"));
            default -> throw new IllegalArgumentException("Cannot send a " + value.getClass().getName()
                + " to pykbroker: pass a String, byte[], number, boolean, List or Map");
        };
    }

    private static String quote(String value) {
        var quoted = new StringBuilder("\"");
        value.codePoints().forEach(point -> {
            if (point == '"' || point == '\\') {
                quoted.append('\\').appendCodePoint(point);
            } else if (point < ' ' || Character.getType(point) == Character.SURROGATE) {
                quoted.append(String.format("\\u%04x", point)); // UTF-8 would turn a lone surrogate into "?"
            } else {
                quoted.appendCodePoint(point);
            }
        });
        return quoted.append('"').toString();
    }

    /** Parses JSON text. Integers become Long, or BigInteger beyond 64 bits. Other numbers become BigDecimal. */
    static Object read(String text) {
        var json = new Json(text);
        try {
            Object value = json.value();
            if (!text.substring(json.position).isBlank()) {
                throw new IllegalArgumentException("Text follows the JSON value");
            }
            return value;
        } catch (IndexOutOfBoundsException error) {
            throw new IllegalArgumentException("The JSON text is incomplete", error);
        }
    }

    private Object value() {
        if (skip('{')) {
            Map<String, Object> fields = new LinkedHashMap<>();
            while (hasNext('}', fields.isEmpty())) {
                String name = string();
                expect(':');
                fields.put(name, value());
            }
            return fields;
        } else if (skip('[')) {
            List<Object> items = new ArrayList<>();
            while (hasNext(']', items.isEmpty())) {
                items.add(value());
            }
            return items;
        }
        return text.charAt(position) == '"' ? string() : word();
    }

    private Object word() {
        int start = position;
        while (position < text.length() && ",]} \t\r\n".indexOf(text.charAt(position)) < 0) {
            position++;
        }
        String word = text.substring(start, position);
        return switch (word) {
            case "null" -> null;
            case "true", "false" -> Boolean.valueOf(word);
            case "NaN", "Infinity", "-Infinity" -> Double.valueOf(word);
            default -> number(word);
        };
    }

    private static Number number(String word) {
        if (word.contains(".") || word.contains("e") || word.contains("E")) {
            return new BigDecimal(word);
        }
        var integer = new BigInteger(word);
        return integer.bitLength() < Long.SIZE ? Long.valueOf(word) : integer;
    }

    private String string() {
        expect('"');
        var value = new StringBuilder();
        for (char next = text.charAt(position++); next != '"'; next = text.charAt(position++)) {
            if (next != '\\') {
                value.append(next);
            } else if (text.charAt(position) == 'u') {
                value.append((char) Integer.parseInt(text, position + 1, position + 5, 16));
                position += 5;
            } else {
                value.append("\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(text.charAt(position++))));
            }
        }
        return value.toString();
    }

    private boolean hasNext(char end, boolean isFirst) {
        if (skip(end)) {
            return false;
        }
        if (!isFirst) {
            expect(',');
        }
        return true;
    }

    private void expect(char expected) {
        if (!skip(expected)) {
            throw new IllegalArgumentException("Expected " + expected + " at position " + position);
        }
    }

    /** Skips white space, and then the character if it is next. Returns whether it was. */
    private boolean skip(char expected) {
        while (Character.isWhitespace(text.charAt(position))) {
            position++;
        }
        boolean isNext = text.charAt(position) == expected;
        position += isNext ? 1 : 0;
        return isNext;
    }
}
