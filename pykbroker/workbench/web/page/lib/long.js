// Keeps the digits of integers above 2^53, which JavaScript's numbers round.

// Splits JSON into tokens, for code that must keep numbers as they are written.
export const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:"]+/g;

// A large integer. Arithmetic uses the nearest number, but it is shown and sent with its exact digits.
export class Long extends Number {
  constructor(digits) {
    super(digits);
    this.digits = digits;
  }

  toString() {
    return this.digits;
  }

  toJSON() {
    return JSON.rawJSON(this.digits);
  }
}

// Returns `value`, or a Long if `value` was rounded from `text`. Older browsers cannot write a Long as JSON.
export function exact(value, text) {
  return JSON.rawJSON && !Number.isSafeInteger(value) && /^-?[1-9]\d*$/.test(text) ? new Long(text) : value;
}

export function parseJson(text) {
  // A reviver makes parsing several times slower.
  return /\d{16}/.test(text) ? JSON.parse(text, (_, value, context) => exact(value, context?.source)) : JSON.parse(text);
}
