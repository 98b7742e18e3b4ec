#!/bin/bash
# Tests workflow functions in TypeScript: in virtual time, against real nodes, and in the guide and the examples.
# shellcheck disable=SC2154 # variables of node.sh
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
export CLUSTERD_PROGRAM=$CLUSTERD

extract_guide
compile typescript_types.ts checkout.ts serve.ts buy.ts checkout.test.ts check.ts cart.ts shop.ts traced.ts
ok "tsc accepts the guide's programs, and refuses each misuse of types"

# tests/postgres checks the program that needs the types of pg.
python3 "$tests/programs.py" programs
echo 'declare module "ai"; declare module "@sentry/node";' >programs/not_installed.d.ts
mapfile -t programs < <(find programs -name '*.mjs' -o -name '*.ts' ! -path '*/docs_guides_postgres/*')
compile --noEmit --allowJs --checkJs --noImplicitAny false "${programs[@]}"
ok "tsc accepts the programs of the manual and the examples"

mkdir examples
cp "$root"/examples/code/*.mjs "$root"/examples/cart/cart.mjs examples/
node --test functions.test.js checkout.test.js code.test.js examples.test.js || fail "node --test"

start_node
export CLUSTERD_DATA_DIR=${data:?}
node serve.js &
worker=$!
until_true "the worker declares its workflow" ctl process show Checkout >/dev/null 2>&1
has "the guide's workflow returns what it says" "$(cat "$guide")" "\`buy.ts\` prints \`$(timeout $((60 * slowness)) node buy.js)\`"
quietly node check.js
quietly node traced.js
has "the guide's cart replies and streams what it says" "$(cat "$guide")" "\`shop.ts\` prints \`$(timeout $((60 * slowness)) node shop.js)\`"
kill $worker && wait $worker

echo 'import { worker } from "./cart.js"; await worker.run();' >serve_cart.js
for program in serve serve_cart; do quietly ctl deploy --name $program --no-files -- node "$PWD/$program.js"; done
has "the workflow also works when it is deployed" "$(cat "$guide")" "\`buy.ts\` prints \`$(timeout $((60 * slowness)) node buy.js)\`"
sed 's/cart-7/cart-8/; /worker\.[a-z]*()/d' shop.js >shop_client.js
has "and so does the cart" "$(cat "$guide")" "\`shop.ts\` prints \`$(timeout $((60 * slowness)) node shop_client.js)\`"
finish
