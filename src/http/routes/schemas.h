/* The named shapes that several files of routes use, and the enums of the API; see shapes.h. Private to src/http. */
#ifndef CLUSTERD_HTTP_ROUTES_SCHEMAS_H
#define CLUSTERD_HTTP_ROUTES_SCHEMAS_H

#define INSTANCE_STATE_SHAPE "InstanceState(running|paused|completed|failed|cancelled|stuck|expired)"
#define PHASE_SHAPE "InstancePhase(delayed|queued|cancelling)"
#define REQUEST_STATE_SHAPE "RequestState(pending|replied|refused|unanswered)"
#define REQUEST_ERROR_SHAPE "RequestFailure{message:string,type?:string,details?:any}"
#define REPLY_SHAPE                                                    \
	"Reply{id:integer,instance:integer,state:" REQUEST_STATE_SHAPE \
	",value?:any,types?:any,error?:" REQUEST_ERROR_SHAPE "}"
#define CALL_STATE_SHAPE "CallState(ready|running|backoff|done|failed|cancelled)"
#define PROGRESS_SHAPE "CallProgress(waiting|running|done|failed|cancelled)"
#define JOB_STATE_SHAPE "JobState(pending|running|stopping|completed|failed|stopped)"
#define JOB_TYPE_SHAPE "JobType(batch|service|system|periodic|worker|build|step)"
#define ALLOCATION_STATE_SHAPE "AllocationState(placed|running|completed|failed|stopped|lost)"
#define VERDICT_MEMBERS \
	"verdict?:Verdict(waiting|starting|ready|failed)?,verdict_cause?:string?,verdict_reason?:string?"
#define ROLLOUT_STATE_SHAPE "RolloutState(running|paused|completed|failed|reverting|reverted)"
#define DEFINITION_KIND_SHAPE "DefinitionKind(process|workflow|job)"
#define ROLE_SHAPE "Role(read|work|write|admin|app|submit|view)"
#define NODE_ROLE_SHAPE "NodeRole(server|agent)"
#define NODE_STATE_SHAPE "NodeState(primary|secondary|inactive)"
#define DIAGNOSTIC_SHAPE "Diagnostic{path:string,line:integer,column:integer,severity:(error|warning),message:string}"
#define PLAN_CHANGE "name:string,version:integer,previous_version?:integer,change:"
#define PLAN_CLAIMS "[PlannedClaim{name:string,job:string,change:(added|removed),conflicts_with?:string}]"
#define PLAN_MEMBERS                                                                                        \
	"changes?:boolean,plan?:Plan{definitions:[{kind:" DEFINITION_KIND_SHAPE "," PLAN_CHANGE             \
	"(added|changed|adopted|restored|pruned|released|removed),diff?:string,uses_changed?:[string],"     \
	"attachments?:[{path:string,change:(added|changed|removed)}]}],jobs:[{type:string," PLAN_CHANGE     \
	"(started|updated|retried|secret|restarted|scaled|stopped),count?:integer,previous_count?:integer," \
	"replaced_tasks?:integer,keeps_scale?:boolean,paused?:boolean}],"                                   \
	"volumes:[{name:string,job:string,change:(empty|filled|left),count:integer}],"                      \
	"routes:" PLAN_CLAIMS ",ports:" PLAN_CLAIMS ",secrets:[string],refusals:[string]}"

#endif
