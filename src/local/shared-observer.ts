import type { Observer } from "../core/store/change.ts";
import type { SessionService } from "./service.ts";

/**
 * A service has one observer. This gives each of several servers a service that it may observe. The
 * service has to be an object of functions, and no instance of a class.
 */
export function observedBySeveral(service: SessionService): () => SessionService {
  const observers = new Map<number, Observer>();
  let servers = 0;
  const update = () => {
    const [first, ...more] = observers.values();
    if (first === undefined || more.length === 0) service.observe(first);
    else {
      service.observe((id, change, state, end) => {
        for (const observer of observers.values()) observer(id, change, state, end);
      });
    }
  };
  return () => {
    const server = servers++;
    const observe = (observer: Observer | undefined) => {
      if (observer === undefined) observers.delete(server);
      else observers.set(server, observer);
      update();
    };
    return { ...service, observe };
  };
}
