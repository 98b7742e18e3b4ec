// The timers and clocks that the process had when it loaded this package. A test may replace the global ones afterwards.
import timers from "node:timers";
import promises from "node:timers/promises";

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers;
export const { queueMicrotask } = globalThis;
export const sleep = promises.setTimeout;
export const nextTick = process.nextTick.bind(process);
export const steadyNow = performance.now.bind(performance);
export const wallNow = Date.now;
