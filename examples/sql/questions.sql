-- Run each statement with `clusterctl sql`. None of them reads the whole history.
-- What is wrong now?
SELECT severity, kind, subject, cause FROM problem;
-- Which nodes are not alive?
SELECT name, state FROM node WHERE state <> 'alive';
-- Which instances are unfinished?
SELECT id, process, state FROM pi_instance WHERE finished_ms IS NULL;
-- Which failed in the last day?
SELECT id, process, error FROM pi_instance
WHERE finished_ms > (unixepoch() - 86400) * 1000 AND state = 'failed';
-- Which were the slowest in the last hour?
SELECT id, process, finished_ms - started_ms AS ms FROM pi_instance
WHERE finished_ms > (unixepoch() - 3600) * 1000 ORDER BY ms DESC LIMIT 10;
-- Which steps wait for a retry?
SELECT instance, process, attempts, error FROM pi_call
WHERE instance IN (SELECT id FROM pi_instance WHERE finished_ms IS NULL) AND state = 'backoff';
-- What happened to instance 1?
SELECT seq, kind, process, error FROM pi_event WHERE instance = 1 ORDER BY seq;
-- What are the newest 20 events, of instances that were active in the last hour?
WITH recent AS (SELECT id FROM pi_instance WHERE finished_ms IS NULL
  UNION ALL SELECT id FROM pi_instance WHERE finished_ms > (unixepoch() - 3600) * 1000)
SELECT seq, instance, kind, process FROM pi_event WHERE instance IN recent
AND seq > (SELECT max((SELECT max(seq) FROM pi_history WHERE instance = recent.id)) - 20 FROM recent)
ORDER BY seq DESC;
-- Which jobs failed in the last day?
SELECT id, name, error FROM job WHERE finished_ms > (unixepoch() - 86400) * 1000 AND state = 'failed';
-- Which tasks are on which node?
SELECT node.name, job.name AS job, task FROM allocation
CROSS JOIN job ON job.id = allocation.job CROSS JOIN node ON node.id = allocation.node
WHERE allocation.finished_ms IS NULL;
