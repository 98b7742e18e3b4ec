"""The rows of jobs, their logs, projects and the Slurm commands."""

from ..row import READ, Finds, Row, Tool, spawn, stored, write

JOB = 'job $u { type = service  on = "absent"  exec = ["/bin/true"] }'
WAITING_JOB = f"""echo '{JOB}' >$u.flow; clusterctl job run $u.flow | cut -d' ' -f1"""
STOP = "clusterctl job stop $u"
HELD = "sbatch --parsable -H -J $u --wrap true"
NOTHING = Finds("\\A\\Z")  # There are no accounts, so the commands that list them must succeed and print nothing.
RUNNING = """id=$$(sbatch --parsable -J $u -o /dev/null --wrap 'sleep 170')
    clusterctl job wait $$id --running >/dev/null; echo $$id"""
SERVICE = """echo 'job $u { type = service  count = $n  update = {min_healthy: 0s}  exec = ["sleep", "170"] }' >$u.flow
    clusterctl job run $u.flow >/dev/null; clusterctl job rollout $u --wait"""
TEMPLATE = """seq -f '{{ key("many/%06g") }}' 0 $$(($n - 1)) >$u.in
    echo 'job $u { exec = ["cat", "keys"]  templates = {"keys": "$u.in"} }' >$u.flow"""
DAILY = """echo 'job $u { type = periodic  schedule = "0 0 * * *"  workflow = Echo  args = {note: "$u"} }' >$u.flow
    clusterctl job run $u.flow >/dev/null; date -ud '2021-01-01 - $n days' +%F"""
BACKFILLED = Finds("succeeded", after="""until clusterctl workflow count --argument $u --state completed | grep -qw $n
    do sleep 0.05; done; echo succeeded""")
PROJECT = """mkdir $u.code && tar -c -C $sdk --exclude __pycache__ clusterd | tar -x -C $u.code
    printf 'import clusterd\\nw = clusterd.Worker()\\n@w.task\\ndef $u(): pass\\nw.run()\\n' >$u.code/main.py"""

READS = [
    Row("job list", READ, Finds("server"), linear=True, clusterctl="job list"),
    Row("job list, a page", READ, Finds("yearly-"), linear=True,
        http="GET /v1/jobs?limit=100", sdk="jobs(take=100)", web="#/jobs"),
    Row("job list, all", READ, Finds("once", "$n"), unit=5, linear=True,
        clusterctl="job list --all", http="PAGES /v1/jobs?limit=1000", sdk="jobs()"),
    Row("job status", READ, Finds("server"),
        clusterctl="job status server", http="GET /v1/jobs/server", sdk="job('server')", web="#/jobs/server"),
    Row("job status, an array", READ, Finds("array"), linear=True, clusterctl="job status array", web="#/jobs/array"),
    Row("job history", READ, Finds("complete", "$n"), unit=3, linear=True,
        clusterctl="job history array", http="PAGES /v1/allocations?job=array&limit=1000", sdk="allocations('array')"),
    Row("job endpoints", READ, Finds("127.0.0.1"), clusterctl="job endpoints server", http="GET /v1/endpoints/server"),
    Row("job rollout", READ, Finds("server|state"),
        clusterctl="job rollout server", http="GET /v1/jobs/server/rollout"),
    Row("job plan", READ, Finds("$u"), before=f"echo '{JOB}' >$u.flow",
        http="POST /v1/jobs?plan=true <$u.flow", sdk=f"run_jobs('{JOB}', plan=True)"),
    Row("job logs", Tool("cat", "cat $file"), Finds("of the log", "1000"), unit=21_000, linear=True,
        clusterctl="job logs chatty", sdk="task_logs($allocation)", http="GET /v1/allocations/$allocation/logs"),
    Row("job logs, the tail", READ, Finds("of the log", "10"), clusterctl="job logs chatty --tail 10"),
    Row("log search", Tool("grep", "grep -c abc $file || true"), Finds("line 777 of"), unit=21_000, linear=True,
        clusterctl="logs chatty --grep 'line 777 '", http="GET /v1/logs?job=chatty&grep=line%20777%20",
        web="#/logs?job=chatty&grep=line%20777%20"),
    Row("allocation list", READ, Finds("server"), clusterctl="allocation list"),
    Row("allocation status", READ, Finds("complete"),
        clusterctl="allocation status $allocation", http="GET /v1/allocations/$allocation"),
    Row("exec", Tool("sh and echo", "/bin/echo $u"), Finds("$u"), clusterctl="exec server -- /bin/echo $u"),
    Row("workload", READ, Finds("server|held"), linear=True,
        clusterctl="workload", http="GET /v1/workload", web="#/workload"),
    Row("schedules", READ, Finds("yearly-"), linear=True, clusterctl="job list --type periodic", web="#/schedules"),
    Row("discovery", READ, Finds("\\["), http="GET /v1/discovery/prometheus"),
    Row("project list", READ, Finds("listed"), linear=True,
        clusterctl="project list", http="GET /v1/projects", web="#/projects"),
    Row("project show", READ, Finds("listed|Listed"), linear=True,
        clusterctl="project show listed", http="GET /v1/projects/listed"),
    Row("apply, unchanged", READ, Finds("(?i)change|listed"), linear=True,
        clusterctl="apply --project listed listed.flow --dry-run",
        http="POST /v1/projects/listed/apply?dry_run=true <listed.flow"),
    Row("routes", READ, Finds("(?i)routes"), web="#/routes"),
    Row("networks", READ, Finds("(?i)networks"), web="#/networks"),
    Row("squeue", READ, Finds("held", "$n"), unit=3, linear=True, slurm="squeue"),
    Row("sacct", READ, Finds("held", "$n"), unit=3, linear=True, slurm="sacct"),
    Row("sacct of a job", READ, Finds("COMPLETED"), slurm="sacct -j $slurm_job"),
    Row("seff", READ, Finds("COMPLETED"), slurm="seff $slurm_job"),
    Row("sacctmgr", READ, NOTHING, slurm="sacctmgr list user"),
    Row("sshare", READ, NOTHING, slurm="sshare"),
    Row("sinfo", READ, Finds("bench"), slurm="sinfo"),
    Row("scontrol show job", READ, Finds("JobName=held", "$n"), unit=3, linear=True, slurm="scontrol show job"),
    Row("scontrol show node", READ, Finds("NodeName=bench"), slurm="scontrol show node"),
]

WRITES = [
    Row("job run", write(), stored("job WHERE name = '$u'"), before=f"echo '{JOB}' >$u.flow", cleanup=STOP,
        clusterctl="job run $u.flow", http="POST /v1/jobs <$u.flow", sdk=f"run_jobs('{JOB}')", c=f"job_run '{JOB}'"),
    Row("job dispatch and wait", spawn(), stored("job WHERE key = '$u' AND state = 'completed'"),
        clusterctl="job dispatch once note --key $u --wait",
        http='POST /v1/jobs/once/dispatch?key=$u&wait=60s {"note":"a"}', c="""job_dispatch once '{"note":"a"}' $u"""),
    Row("job dispatch", write(), stored("job WHERE key = '$u'"), cleanup="clusterctl job wait once",
        sdk="dispatch_job('once', {'note': 'a'}, key='$u')"),
    Row("job scale", write(), stored("job WHERE name = '$u' AND count = 3"), before=WAITING_JOB, cleanup=STOP,
        clusterctl="job scale $u 3", http='POST /v1/jobs/$u/scale {"count":3}', sdk="scale_job('$u', 3)"),
    Row("job stop", write(), stored("job WHERE name = '$u' AND finished_ms IS NOT NULL"), before=WAITING_JOB,
        clusterctl="job stop $u", http="POST /v1/jobs/$u/stop", sdk="stop_job('$u')", c="job_stop $it"),
    Row("schedule", write(), stored("job WHERE name = '$u'"), cleanup=STOP,
        http='PUT /v1/schedules/$u {"workflow":"Echo","cron":"0 0 29 2 *","args":{"note":"a"}}',
        sdk="schedule('$u', '0 0 29 2 *', 'Echo', named={'note': 'a'})",
        typescript="schedule('$u', '0 0 29 2 *', 'Echo', {'note': 'a'})"),
    Row("submit and wait", spawn(), stored("job WHERE name = '$u' AND state = 'completed'"),
        clusterctl="submit /bin/true --name $u"),
    Row("apply", write("$n"), stored("project_definition WHERE project = '$u'", "$n"), unit=4, linear=True,
        before="sed s/NAME/$u/g template.flow >$u.flow",
        clusterctl="apply --project $u $u.flow", http="POST /v1/projects/$u/apply <$u.flow"),
    Row("sbatch", write(), Finds("$u", after="squeue -n $u -o %j"), cleanup="scancel -n $u", slurm=HELD),
    Row("scancel", write(), Finds("CANCELLED", after="sacct -j $it"), before=HELD, slurm="scancel $it"),
    Row("srun", spawn(), Finds("$u"), slurm="srun /bin/echo $u"),
    Row("salloc", spawn(), Finds("$u"), slurm="salloc /bin/echo $u"),
    Row("sstat", READ, Finds("^ *$it"), before=RUNNING, cleanup="scancel $it", slurm="sstat -n -j $it"),
    Row("rollout", spawn("3"), stored("allocation JOIN job ON job.id = job WHERE name = '$u'", "6"),
        before=SERVICE.replace("$n", "3"), cleanup=f"{STOP} --wait", clusterctl="job restart $u --wait"),
    Row("job with a template", spawn(), Finds("[a-z]{100}", "$n", after="clusterctl job logs $u"), linear=True,
        before=TEMPLATE, clusterctl="job run $u.flow --wait"),
    Row("backfill", write("$n"), BACKFILLED, linear=True, before=DAILY, cleanup=STOP,
        clusterctl="job backfill $u --from $it --to 2020-12-31"),
    Row("deploy", Tool("cp -r, sync, and Python imports the SDK", "cp -r $u.code $u.copy && sync -f $u.copy && "
                       "cd $u.copy && env -u PYTHONPYCACHEPREFIX $python -c 'import clusterd.worker'"),
        Finds("(?i)$u", after="clusterctl worker list -o json"), before=PROJECT, cleanup=f"{STOP} --wait",
        directory="$u.code", clusterctl="deploy --name $u -- $python main.py"),
    Row("partition set", write(), stored("partition WHERE name = '$u'"), cleanup="clusterctl partition delete $u",
        clusterctl="partition set $u --max-time 1h"),
    Row("quota set", write(), stored("quota WHERE owner LIKE '%$u'"), cleanup="clusterctl quota delete $u",
        clusterctl="quota set $u --cpu 4"),
]
