// The calls of `ctx.shield` whose functions are running, and the cancellation of the instance that they hold back.
import { scopes, type Scope } from "../ambient.js";
import { ancestry } from "./operations.js";
import type { Player } from "./turns.js";

export class Shields {
  count = 0;

  #holding?: Map<Scope, (() => void)[]>; // Those that hold back the cancellation, and who waits for each.

  begin(player: Player): Scope {
    this.count++;
    return { parent: scopes.getStore(), player, isShield: true };
  }

  end(shield: Scope): void {
    this.count--;
    shield.isShield = false;
    shield.cancellation = undefined;
    for (const resume of this.#holding?.get(shield) ?? []) resume();
    this.#holding?.delete(shield);
  }

  noteHolding(shield: Scope): void {
    (this.#holding ??= new Map()).set(shield, []);
  }

  /** Waits for the shields in a branch that hold back the instance's cancellation. Without any, it makes no promise. */
  after(branch: Scope): Promise<unknown> | undefined {
    const inside = [...(this.#holding ?? [])].filter(([shield]) => ancestry(shield).includes(branch));
    if (inside.length === 0) return undefined;
    return Promise.all(inside.map(([, waiting]) => new Promise<void>((resume) => waiting.push(resume))));
  }
}
