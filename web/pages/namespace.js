// The button that deletes the chosen namespace, after showing what it has.
import { chooseNamespace, isAdmin, messageOf, namespace, path, remove } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, count } from "../lib/format.js";
import { confirmAction, toast } from "../components/dialog.js";
import { button, facts } from "../components/widgets.js";

/** The node counts at most this many things of each kind in a namespace. */
const COUNTED_MAX = 10000;

/** @param {import("../lib/view.js").View} view @param {string} name */
async function deleteDialog(view, name) {
  const route = path`namespaces/${name}`;
  const { content } = await remove(route, { dry_run: "true" });
  /** @type {[string, string][]} */
  const kinds = Object.entries(content)
    .filter(([, number]) => number > 0)
    .map(([kind, number]) => [capitalize(kind), count(number) + (number === COUNTED_MAX ? " or more" : "")]);
  confirmAction(view, {
    title: `Delete the namespace ${name}`,
    body: [h("p", {}, "This stops its work, and deletes its logs, its files and all of the following."), facts(kinds)],
    label: "Delete namespace",
    success: `Deleting ${name}`,
    danger: true,
    action: () => remove(route, { with_content: "true" }).then(() => chooseNamespace("")),
  });
}

/** @param {import("../lib/view.js").View} view */
export const deleteNamespaceButton = (view) =>
  isAdmin() &&
  !["", "default"].includes(namespace()) &&
  button("Delete namespace…", null, () =>
    deleteDialog(view, namespace()).catch((error) => toast(capitalize(messageOf(error)), "bad")),
  );
