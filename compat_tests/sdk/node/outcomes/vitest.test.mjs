import { useKafka } from "pykbroker";
import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import addTests from "./common.js";

addTests({ afterEach, beforeAll, describe, test, useKafka, withTimeout: test });

test("skips itself skipped", ({ skip }) => skip());
test("soft assertion failed", () => void expect.soft(1).toBe(2));
test("onTestFinished throws failed", () => onTestFinished(() => expect.fail("late")));
test.fails("expected failure passed", () => expect.fail("expected"));
test.fails("missing failure failed", () => {});
test("retry failed,passed", { retry: 1 }, ({ task }) => expect(task.result.retryCount).toBe(1));
test("fakes timers and fetch passed", () => void vi.useFakeTimers().stubGlobal("fetch", undefined));
test("follows the fakes passed", () => {});
