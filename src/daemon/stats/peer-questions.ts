/** Questions to peers whose texts and answers are JSON. */
import { parseJson } from "../../base/parse-json.ts";
import type { Shape } from "../../base/shapes.ts";
import type { Peer } from "../../core/membership/peer.ts";
import type { Topic } from "../../core/messages/questions.ts";
import type { Driver } from "../../net/driver.ts";

export type Asker = Pick<Driver, "replica" | "now" | "wake">;

/** Undefined is the empty text. */
const encode = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value) ?? "");
const decode = (bytes: Uint8Array | undefined): unknown =>
  parseJson(Buffer.from(bytes ?? []).toString());

/** `answer` gets undefined for a question that is no JSON. */
export function answerPeers(
  { replica }: Asker,
  topic: Topic,
  answer: (question: unknown) => unknown,
): void {
  replica.messages.questions.answerWith(topic, (question) => encode(answer(decode(question))));
}

/**
 * Resolves to the answers, and waits only for the peers that `isAwaited` chooses. A peer whose answer
 * has another shape counts as silent.
 */
export function askPeers<Answer>(
  driver: Asker,
  topic: Topic,
  question: unknown,
  isAnswer: Shape<Answer>,
  isAwaited?: (peer: Peer) => boolean,
): Promise<Map<Peer, Answer>> {
  return new Promise((resolve) => {
    const { questions } = driver.replica.messages;
    const done = (texts: readonly Uint8Array[], from: readonly Peer[]) => {
      const answers = new Map<Peer, Answer>();
      for (const [at, peer] of from.entries()) {
        const answer = decode(texts[at]);
        if (isAnswer(answer)) answers.set(peer, answer);
      }
      resolve(answers);
    };
    questions.ask(topic, encode(question), driver.now().monotonicMs, done, isAwaited);
    driver.wake();
  });
}

/** Names the members that have not answered, including those that this node cannot reach. */
export function silentNodes({ replica }: Asker, hasAnswered: (peer: Peer) => boolean): string[] {
  const { peers, discovery } = replica;
  const silent = [...peers.up()].filter((peer) => !hasAnswered(peer));
  return [...new Set([...silent.map(({ name }) => name), ...discovery.namesOfMissed()])];
}
