// Tools for testing workflow functions: in the test's own process in virtual time, or against a real node.
export { NondeterminismError } from "../errors.js";
export { TestCluster } from "./cluster.js";
export type { TestClusterOptions, TestInstance } from "./cluster.js";
export { crashTest, CrashTestError } from "./crashes.js";
export type { CrashTestOptions } from "./crashes.js";
export { startNode } from "./node.js";
export type { TestNode } from "./node.js";
