"use strict";
// node:test has no hook that runs after all others, and a test can still fail in any of them or through a subtest.
// So a kit outlives its test's hooks, and a pass is reported only when the next test starts or the suite ends.

const file = () => process.argv[1];

const errorsOf = (context) => (context.error ? [context.error.cause ?? context.error] : []);

/** Calls `onSkip` when the test skips itself, because its context would show that as a pass. */
function watchForSkip(context, onSkip) {
  for (const name of ["skip", "todo"]) {
    const original = context[name];
    context[name] = (...args) => {
      onSkip();
      return original.apply(context, args);
    };
  }
}

function addHooks(current) {
  const { after, beforeEach } = require("node:test");
  const hookOptions = { timeout: current.hookTimeoutMs };
  let latest;
  let concurrent = [];
  // A test's signal fires after its last hook.
  current.isConcurrent = () => (concurrent = concurrent.filter(({ signal }) => !signal.aborted)).length > 0;

  async function finish(test) {
    if (!test?.awaitsOutcome) return current.delete();
    const { context, isSkipped } = test;
    const outcome = isSkipped ? "skipped" : context.passed ? "passed" : "failed";
    await current.finish(outcome, errorsOf(context), (text) => console.error(`${context.fullName}\n${text}`));
  }

  beforeEach(async (context) => {
    const previous = latest;
    if (previous && !previous.hasEnded) {
      if (context.fullName.startsWith(`${previous.context.fullName} > `)) return; // a subtest shares its parent's kit
      concurrent.push(previous.context, context);
      return;
    }
    if (current.isConcurrent()) return void concurrent.push(context);
    const test = (latest = { context, hasEnded: false, awaitsOutcome: false, isSkipped: false });
    watchForSkip(context, () => (test.isSkipped = true));
    context.after(async () => {
      test.hasEnded = true;
      context.signal.addEventListener("abort", () => current.hide());
      if (context.passed || test.isSkipped) {
        await current.checkBrokers(); // a crash must fail this test, and not the next one
        test.awaitsOutcome = true;
      } else {
        // A failure is final, and only now can its diagnoses be attached to the test.
        const diagnoses = await current.report("failed", errorsOf(context));
        if (diagnoses) context.diagnostic(diagnoses);
      }
    }, hookOptions);
    await finish(previous);
    await current.start([context.fullName]);
  }, hookOptions);

  after(() => finish(latest), hookOptions);
}

module.exports = { addHooks, file };
