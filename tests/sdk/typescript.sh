#!/bin/bash
# Tests the client and the steps of the TypeScript SDK as installed from its npm package, and runs its example.
# shellcheck disable=SC2154 # variables of node.sh
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"

same "ES modules and CommonJS get the same classes" "$(node --input-type=module -e '
	import { createRequire } from "node:module";
	import { Client } from "clusterd";
	import { TestCluster } from "clusterd/testing";
	const require = createRequire(process.cwd() + "/");
	console.log(Client === require("clusterd").Client && TestCluster === require("clusterd/testing").TestCluster);')" true
same "a client does not load the HTTP library of fetch, which is slow to load" "$(node -e '
	new (require("clusterd").Client)({ urls: "http://127.0.0.1:1", token: "unused" });
	console.log(process.moduleLoadList.filter((name) => name.includes("undici")).length);')" 0

mkdir commonjs
echo '{"type": "commonjs"}' >commonjs/package.json
cat >commonjs/main.ts <<'END'
import { Worker } from "clusterd";
import { TestCluster } from "clusterd/testing";
const worker = new Worker();
const double = worker.workflow("Double", async (_, { n }: { n: number }) => 2 * n);
// @ts-expect-error: the declarations are found, so the result is a number
new TestCluster(worker).run(double, { n: 21 }).then((result: string) => console.log(result));
END
# The last setting is the default of TypeScript 5 with commonjs. It ignores the member `exports` of a package.
for settings in "tsc nodenext" "tsc node20" "tsc commonjs" "tsc6 commonjs --moduleResolution node10 --ignoreDeprecations 6.0"; do
	# shellcheck disable=SC2086 # several options
	tsc=${settings%% *} compile --module ${settings#* } commonjs/main.ts
	has "$settings emits CommonJS" "$(cat commonjs/main.js)" 'require("clusterd")'
	same "and that program runs without a warning" "$(node commonjs/main.js 2>&1)" 42
	rm commonjs/main.js
done

start_cluster
node --test values.test.js sdk.test.js || fail "node --test"

extract_guide
guide=$root/docs/reference/sdk-coordination.md extract_guide
cp greeter.ts greeter_commonjs.cts
sed -i 's/^await /void /' greeter_commonjs.cts
compile greeter.ts greeter_commonjs.cts main.ts coordinate.ts listing.ts
same "the reference's program prints what its comments say" "$(node coordinate.js)" "$(sed -n 's|.*; // ||p' coordinate.ts)"
quietly of a process register greet.flow
for program in greeter.js greeter_commonjs.cjs; do
	node $program &
	greeter=$!
	has "the guide's programs print what it says, with $program" "$(cat "$guide")" \
		"\`main.ts\` prints \`$(timeout $((60 * slowness)) node main.js)\`"
	kill $greeter && wait $greeter
done

run_example node mjs
finish
