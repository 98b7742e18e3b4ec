// The button that deletes the chosen namespace, after showing what it has.
import { chooseNamespace, isAdmin, messageOf, namespace, path, remove } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, count } from "../lib/format.js";
import { confirmAction, toast } from "../components/dialog.js";
import { button, facts } from "../components/widgets.js";

/** @param {import("../lib/view.js").View} view @param {string} name */
async function deleteDialog(view, name) {
  const route = path`namespaces/${name}`;
  const { content, count_limit: limit } = await remove(route, { dry_run: "true" });
  /** @type {[string, string][]} */
  const kinds = Object.entries(content)
    .filter(([, number]) => number > 0)
    .map(([kind, number]) => [capitalize(kind), count(number) + (number === limit ? " or more" : "")]);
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
