/** Publishes the client's requests on `diagnostics_channel`, for tracers such as OpenTelemetry. */
import { tracingChannel } from "node:diagnostics_channel";

const requests = tracingChannel("sessioncast:request");

/** Calls `send` at once, also with subscribers, so that they do not change the order of requests. */
export function traced<T>(operation: string, send: () => Promise<T>): Promise<T> {
  return requests.hasSubscribers ? publish(operation, send) : send();
}

/** `tracePromise` would publish the result, which may be a session, so the result bypasses it. */
async function publish<T>(operation: string, send: () => Promise<T>): Promise<T> {
  let result!: T;
  const keepResult = async (): Promise<void> => {
    result = await send();
  };
  await requests.tracePromise(keepResult, { operation });
  return result;
}
