/** The limits of all folders in one object, so that a test need not know where each stands. */

import { limits as bridge } from "../../src/backing/limits.ts";
import { limits as client } from "../../src/client/limits.ts";
import { limits as configuration } from "../../src/configuration/limits.ts";
import { limits as backing } from "../../src/core/backing/limits.ts";
import { limits as commands } from "../../src/core/commands/limits.ts";
import { limits as consistency } from "../../src/core/consistency/limits.ts";
import { limits as latency } from "../../src/core/latency/limits.ts";
import { limits as leases } from "../../src/core/leases/limits.ts";
import { limits as lifecycle } from "../../src/core/lifecycle/limits.ts";
import { limits as membership } from "../../src/core/membership/limits.ts";
import { limits as messages } from "../../src/core/messages/limits.ts";
import { limits as reads } from "../../src/core/reads/limits.ts";
import { limits as reconcile } from "../../src/core/reconcile/limits.ts";
import { limits as renewals } from "../../src/core/renewals/limits.ts";
import { limits as store } from "../../src/core/store/limits.ts";
import { limits as stream } from "../../src/core/stream/limits.ts";
import { limits as time } from "../../src/core/time/limits.ts";
import { limits as daemon } from "../../src/daemon/limits.ts";
import { limits as logoutAll } from "../../src/daemon/logout-all/limits.ts";
import { limits as disk } from "../../src/disk/limits.ts";
import { limits as keys } from "../../src/keys/limits.ts";
import { limits as native } from "../../src/local/native/limits.ts";
import { limits as frame } from "../../src/local/protocol/limits.ts";
import { limits as redis } from "../../src/local/redis/limits.ts";
import { limits as socket } from "../../src/local/socket/limits.ts";
import { limits as migration } from "../../src/migration/limits.ts";
import { limits as monitor } from "../../src/monitor/limits.ts";
import { limits as net } from "../../src/net/limits.ts";
import { limits as protocol } from "../../src/protocol/limits.ts";
import { limits as session } from "../../src/session/limits.ts";
import { limits as wire } from "../../src/wire/limits.ts";

export const limitsOfFolders = [
  bridge,
  client,
  configuration,
  backing,
  commands,
  consistency,
  latency,
  leases,
  lifecycle,
  membership,
  messages,
  reads,
  reconcile,
  renewals,
  store,
  stream,
  time,
  daemon,
  logoutAll,
  disk,
  keys,
  native,
  frame,
  redis,
  socket,
  migration,
  monitor,
  net,
  protocol,
  session,
  wire,
] as const;

type Merged<List> = List extends readonly [infer First, ...infer Rest]
  ? First & Merged<Rest>
  : unknown;

export const limits: Merged<typeof limitsOfFolders> = Object.assign({}, ...limitsOfFolders);

const shipped = { ...limits };

/**
 * Gives some limits of the product other values, and all others the shipped ones. The objects are
 * constant for the compiler only.
 */
export function useLimits(values: Readonly<Record<string, number>>): void {
  const all: Record<string, unknown> = { ...shipped, ...values };
  for (const ofFolder of [limits, ...limitsOfFolders] as Record<string, unknown>[]) {
    for (const name of Object.keys(ofFolder)) ofFolder[name] = all[name];
  }
}
