import { OperatorError } from "../base/operator-error.ts";
import { shellWord } from "../base/shell-word.ts";
import { type Configuration, hasKey } from "../configuration/configuration.ts";
import { defaultKeyFile } from "../keys/key-file.ts";
import type { ChosenInterface } from "../net/interface-choice.ts";
import type { Warning } from "./health/warnings.ts";

/** Every user of this machine can use loopback, regardless of the local socket's permissions. */
const keylessWarning: Warning = {
  code: "no_key",
  text:
    "no key: any user of this machine can join the cluster, and read, forge and destroy all " +
    "sessions; where there are others, start its nodes without --insecure-plaintext",
};

/**
 * Refuses to leave loopback without the operator's key, since session ids are bearer secrets, and no
 * other host has the user's key. Throws OperatorError (E_PLAINTEXT), or returns the warnings.
 */
export function guardNetwork(gossip: Configuration["gossip"], chosen: ChosenInterface): Warning[] {
  const { keyFile, insecurePlaintext } = gossip;
  if (hasKey(gossip) && insecurePlaintext) {
    const source = keyFile ? `gossip.keyFile is ${keyFile}` : "gossip.key is set";
    throw new OperatorError(
      "E_PLAINTEXT",
      `${source} and gossip.insecurePlaintext is true, which conflict`,
      "Leave out --insecure-plaintext to seal datagrams with the key",
    );
  }
  if (hasKey(gossip)) return [];
  if (insecurePlaintext) {
    return [...(chosen.loopback ? [keylessWarning] : []), plaintextWarning(chosen)];
  }
  if (chosen.loopback) return [];
  const start = `sessioncast start --key-file ${defaultKeyFile}`;
  throw new OperatorError(
    "E_PLAINTEXT",
    `${chosen.name} (${chosen.address}) leads to a network, and there is no key to seal ` +
      "datagrams with",
    `Stay on loopback, or make a key, copy it to all nodes and start them with it: ` +
      `sessioncast keygen ${defaultKeyFile}; ${start} --interface ${shellWord(gossip.interface)}`,
  );
}

/** Warns on loopback too, since a forgotten setting takes effect when the interface changes. */
function plaintextWarning({ loopback }: ChosenInterface): Warning {
  const text = loopback
    ? "PLAINTEXT: gossip.insecurePlaintext is set; it would also allow unencrypted traffic on a network"
    : "PLAINTEXT: anyone on the network can read and forge sessions";
  return { code: "plaintext", text };
}
