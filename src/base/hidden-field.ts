/** The part of a `WeakMap` that `hiddenField` has. */
export interface HiddenField<T> {
  get(object: object): T | undefined;
  set(object: object, value: T): void;
}

/** A subclass of this adds its private fields to the given object. */
class Given {
  constructor(object: object) {
    // biome-ignore lint/correctness/noConstructorReturn: only so does an existing object get a private field
    return object;
  }
}

/**
 * Works like a `WeakMap`, but keeps each value in a private field of its key. Use it for the objects of
 * a request. V8's young collection keeps all values of a `WeakMap` alive, and what they refer to, so
 * each request would be copied twice and stay until a full collection.
 */
export function hiddenField<T>(): HiddenField<T> {
  const ofFrozen = new WeakMap<object, T>();
  return class Field extends Given {
    #value: T | undefined;

    static get(object: object): T | undefined {
      return Object(object) === object && #value in object ? object.#value : ofFrozen.get(object);
    }

    static set(object: object, value: T): void {
      if (#value in object) object.#value = value;
      else if (Object.isExtensible(object)) new Field(object).#value = value;
      else ofFrozen.set(object, value);
    }
  };
}
