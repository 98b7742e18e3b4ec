// Converters let instances of a program's own classes be sent and recorded. Such a value is written as
// {"$class": NAME, "value": …}, and the receiver rebuilds it with its converter of that name.
import { checkCall } from "./signatures.js";

/** A class, also one whose constructor is not public. */
type Class<T> = { readonly prototype: T; readonly name: string };

export interface Converter<T, Encoded = unknown> {
  /** Identifies the class in recorded values, so it must never change. */
  name: string;
  /** Returns the data of an instance. */
  encode(value: T): Encoded;
  /** Returns an equal instance of the same class. It must not be async. */
  decode(encoded: Encoded): T;
}

/**
 * Add a member for each class with a converter, so that inferred result types keep that class.
 * @example declare module "clusterd" { interface Converted { Decimal: Decimal } }
 */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type
export interface Converted {}

const byPrototype = new Map<unknown, Converter<unknown>>();
const byName = new Map<string, Converter<unknown>>();

/**
 * Lets instances of a class be arguments, signals and results. Call it in every program that sends or receives them.
 *
 * `encode` may return anything that `ctx.run` keeps. The value travels as `{"$class": NAME, "value": ENCODED}`. It is
 * decoded once before it is sent, and refused if that gives another class, or changes a public member or the result of
 * `toJSON` or `toString`. An instance waits while its worker lacks a converter. The result of a `worker.process` is
 * written without converters.
 * @throws TypeError if another class has a converter with this name.
 * @example registerConverter(Decimal, { name: "Decimal", encode: String, decode: (text) => new Decimal(text) });
 */
export function registerConverter<T, Encoded>(type: Class<T>, converter: Converter<T, Encoded>): void {
  checkCall("", "registerConverter", arguments);
  const { name, encode, decode } = converter ?? {};
  if (typeof type !== "function" || !name || typeof name !== "string" || [encode, decode].some(isNoFunction))
    throw new TypeError("registerConverter() needs a class and {name, encode, decode}");
  const { prototype } = type as Class<T>;
  if (byName.has(name) && byPrototype.get(prototype)?.name !== name)
    throw new TypeError(`another class already has a converter named ${name}`);
  byName.set(name, converter);
  byPrototype.set(prototype, converter);
}

function isNoFunction(value: unknown): boolean {
  return typeof value !== "function";
}

/** The converter of this object's class, or of its nearest base class that has one. */
export function converterOf(value: object): Converter<unknown> | undefined {
  if (byPrototype.size === 0) return undefined;
  for (let prototype: unknown = value; (prototype = Object.getPrototypeOf(prototype));) {
    const converter = byPrototype.get(prototype);
    if (converter) return converter;
  }
  return undefined;
}

/** This program cannot rebuild a value that it has received. A new deployment can repair that. */
export class ConversionError extends TypeError {}

export function rebuild(name: string, encoded: unknown): unknown {
  const converter = byName.get(name);
  if (!converter) throw new ConversionError(`a value needs the converter ${name}; call registerConverter() for it`);
  try {
    return converter.decode(encoded);
  } catch (cause) {
    throw new ConversionError(`the converter ${name} cannot decode a value: ${String(cause)}`, { cause });
  }
}
