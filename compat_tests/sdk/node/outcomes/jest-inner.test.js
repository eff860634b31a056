const { useKafka } = require("pykbroker");

jest.retryTimes(1);
let attempts = 0;

describe("suite", () => {
  useKafka();
  test("outer afterEach throws once failed,passed", () => {});
});

afterEach(() => expect(++attempts).toBe(2));
