/** What the store knows of the plugin's session objects, whose methods it wraps once for each copy of the plugin. */
import { hiddenField } from "../../base/hidden-field.ts";
import { logout, watchEnding } from "../connect/own-calls.ts";
import type { Baseline } from "../engine/baseline.ts";
import { symbolsOf } from "./generations.ts";
import { storeIds } from "./store-ids.ts";

/**
 * The key under which the baseline travels on the cookie that `get` returns. The plugin copies that
 * cookie into the options of its own session object, which the store first sees in `set`.
 */
export const baselineKey = Symbol("sessioncast.baseline");

/** The baselines of the objects that the store has returned or saved. */
export const baselines = hiddenField<Baseline>();

const watched = new WeakSet<object>();
let isSaveAwaited = false;

export function baselineOf(session: object): Baseline | undefined {
  const { cookieOpts } = symbolsOf(session);
  return baselines.get(session) ?? (cookieOpts && Reflect.get(session, cookieOpts)?.[baselineKey]);
}

/** Whether a store's current call comes from `save()` without a callback, which the plugin itself never uses. */
export function isAppSave(): boolean {
  return isSaveAwaited;
}

/** Wraps the methods of this object's class. Returns false if the object is no session of the plugin. */
export function watchClassOf(session: object): boolean {
  const prototype = Object.getPrototypeOf(session);
  if (watched.has(prototype)) return true;
  if (typeof prototype?.regenerate !== "function" || !("sessionId" in session)) return false;
  watched.add(prototype);
  const recordIdOf = Object.getOwnPropertyDescriptor(prototype, "sessionStoreId")?.get;
  const idOf = (each: object): string => recordIdOf?.call(each) ?? Reflect.get(each, "sessionId");
  watchEnding(prototype, "destroy", logout, idOf);
  // Before 11.2, the plugin regenerates by a destroy and a save.
  if (recordIdOf === undefined)
    watchEnding(prototype, "regenerate", { reason: "replacement" }, idOf);
  else {
    Object.defineProperty(prototype, "sessionStoreId", {
      get(this: object) {
        const baseline = baselineOf(this);
        return (baseline && storeIds.get(baseline)) ?? recordIdOf.call(this);
      },
    });
  }
  const { save } = prototype;
  prototype.save = function (this: object, callback?: unknown) {
    isSaveAwaited = !callback;
    try {
      return save.call(this, callback);
    } finally {
      isSaveAwaited = false;
    }
  };
  return true;
}

/**
 * Without the wrapper, the plugin shows a store its session object only at a save. But it copies even the
 * inherited keys of a loaded session into that object, and then serializes the object, which calls this `toJSON`.
 */
export function revealClass(loaded: object, watch: (session: object) => boolean): void {
  function toJSON(this: object): object {
    if (Object.hasOwn(this, "toJSON") && watch(this)) Reflect.deleteProperty(this, "toJSON");
    return this;
  }
  Object.setPrototypeOf(loaded, { toJSON });
}
