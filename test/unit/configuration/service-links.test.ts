import assert from "node:assert/strict";
import { test } from "node:test";
import { readEnvironment } from "../../../src/configuration/configuration-sources.ts";

const linksOf = (service: string) => ({
  [`${service}_SERVICE_HOST`]: "192.0.2.1",
  [`${service}_SERVICE_PORT`]: "80",
  [`${service}_SERVICE_PORT_HTTP`]: "80",
  [`${service}_PORT`]: "tcp://192.0.2.1:80",
  [`${service}_PORT_80_TCP`]: "tcp://192.0.2.1:80",
  [`${service}_PORT_80_TCP_PORT`]: "80",
});

test("the variables that Kubernetes adds for a Service are no settings", () => {
  for (const service of ["SESSIONCAST", "SESSIONCAST_METRICS", "SESSIONCAST_GOSSIP"])
    assert.equal(readEnvironment(linksOf(service)).size, 0);
  const own = { ...linksOf("SESSIONCAST_GOSSIP"), SESSIONCAST_GOSSIP_PORT: "4000" };
  assert.equal(readEnvironment(own).get("gossip.port")?.value, "4000");
  assert.throws(() => readEnvironment({ SESSIONCAST_SERVICE_PORT: "80" }), /not known/);
});
