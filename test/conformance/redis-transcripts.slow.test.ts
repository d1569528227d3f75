/**
 * What session libraries send, as recorded from them: each connection byte by byte, and compared
 * with what a real Redis replies.
 */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { RedisClient } from "../support/redis/redis-client.ts";
import { redisConnection } from "../support/redis/redis-connection.ts";
import { RedisProcess, withoutRedis } from "../support/redis/redis-process.ts";
import { allReplies, encodeCommand, type RedisReply } from "../support/redis/redis-replies.ts";
import { LoneReplica, startWallMs } from "../support/replica/lone-replica.ts";
import { loneService } from "../support/replica/lone-service.ts";

const release =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) ' +
  "else return 0 end";

/** A word in angle brackets is a value that is no text. */
const transcripts: Readonly<Record<string, string>> = {
  "connect-redis with redis": `
    HELLO 3
    CLIENT SETINFO LIB-VER 6.4.0
    CLIENT SETINFO LIB-NAME node-redis
    GET sess:1
    SET sess:1 {"cookie":{}} EX 3600
    GET sess:1
    EXPIRE sess:1 3600
    SCAN 0 MATCH sess:* COUNT 100
    MGET sess:1 sess:2
    DEL sess:1
    DEL sess:1
    GET sess:1`,
  ioredis: `
    hello 3
    client SETINFO LIB-VER 6.2.0
    client MAINT_NOTIFICATIONS ON moving-endpoint-type external-ip
    info
    set sess:1 {} EX 3600
    get sess:1
    scan 0 MATCH sess:* COUNT 100
    del sess:1`,
  phpredis: `
    GET PHPREDIS_SESSION:1
    SETEX PHPREDIS_SESSION:1 3600 <>
    GET PHPREDIS_SESSION:1
    SETEX PHPREDIS_SESSION:1 3600 user|s:3:"ada";
    GET PHPREDIS_SESSION:1
    EXPIRE PHPREDIS_SESSION:1 3600
    DEL PHPREDIS_SESSION:1`,
  "Flask-Session": `
    HELLO 3
    CLIENT SETINFO LIB-NAME redis-py
    SET session:1 <msgpack> EX 3600
    GET session:1
    DEL session:1
    GET session:1`,
  "redis-cli": `
    PING
    SET sess:1 <binary>
    TTL sess:1
    TTL sess:none
    EXPIRE sess:1 1000
    KEYS sess:*
    KEYS sess:none*
    SCAN 0 MATCH sess:* COUNT 50
    DEL sess:1
    HELLO 3
    GET sess:1`,
  "phpredis with locking": `
    SET PHPREDIS_SESSION:1_LOCK host|1 NX PX 10000
    SET PHPREDIS_SESSION:1_LOCK host|2 NX PX 10000
    GET PHPREDIS_SESSION:1
    GET PHPREDIS_SESSION:1_LOCK
    SETEX PHPREDIS_SESSION:1 3600 user|s:3:"ada";
    EVAL RELEASE 1 PHPREDIS_SESSION:1_LOCK host|1
    EVALSHA b70c2384248f88e6b75b9f89241a180f856ad852 1 PHPREDIS_SESSION:1_LOCK host|1
    EXPIRE PHPREDIS_SESSION:1 3600
    DEL PHPREDIS_SESSION:1
    GET PHPREDIS_SESSION:1
    SETEX PHPREDIS_SESSION:1 3600 user|s:3:"eve";
    GET PHPREDIS_SESSION:1`,
  Django: `
    HELLO 3
    CLIENT SETINFO LIB-NAME redis-py
    EXISTS :1:django.contrib.sessions.cacheid
    SET :1:django.contrib.sessions.cacheid <pickle> NX EX 1209600
    GET :1:django.contrib.sessions.cacheid
    SET :1:django.contrib.sessions.cacheid <pickle> EX 3600
    DEL :1:django.contrib.sessions.cacheid
    GET :1:django.contrib.sessions.cacheid`,
  "scs with go-redis": `
    hello 3
    client maint_notifications on moving-endpoint-type external-ip
    set scs:session:1 <gob> px 3599999
    get scs:session:1
    scan 0 match scs:session:*
    del scs:session:1`,
  "gorilla sessions": `
    PING
    SETEX session_1 3600 <gob>
    GET session_1
    DEL session_1
    GET session_1`,
  "redis-rack": `
    setex rack:session:1 3600 <marshal>
    get rack:session:1
    del rack:session:1
    get rack:session:1`,
  "tower-sessions": `
    PING
    CLIENT ID
    INFO server
    SET AAAAAAAAAAAAAAAAAAAAAA <msgpack> EXAT 4102444800 NX
    SET AAAAAAAAAAAAAAAAAAAAAA <msgpack> EXAT 4102444800 XX
    GET AAAAAAAAAAAAAAAAAAAAAA
    DEL AAAAAAAAAAAAAAAAAAAAAA
    SET AAAAAAAAAAAAAAAAAAAAAA <msgpack> EXAT 4102444800 XX`,
  "Spring Session": `
    HELLO 3
    HMSET spring:session:sessions:1 lastAccessedTime <java> creationTime <java>
    PEXPIREAT spring:session:sessions:1 4102444800000
    HGETALL spring:session:sessions:1
    EXISTS spring:session:sessions:1
    RENAME spring:session:sessions:1 spring:session:sessions:2
    HGETALL spring:session:sessions:1
    DEL spring:session:sessions:2`,
  "Spring Session, indexed": `
    HELLO 3
    CONFIG GET notify-keyspace-events
    CONFIG SET notify-keyspace-events Egx
    HMSET spring:session:sessions:1 creationTime <java>
    APPEND spring:session:sessions:expires:1 <>
    PEXPIRE spring:session:sessions:expires:1 1800000
    SADD spring:session:expirations:4102444800000 <java>
    PEXPIRE spring:session:expirations:4102444800000 2100000
    SADD spring:session:index:PRINCIPAL_NAME_INDEX_NAME:ada <java>
    SMEMBERS spring:session:index:PRINCIPAL_NAME_INDEX_NAME:ada
    SREM spring:session:index:PRINCIPAL_NAME_INDEX_NAME:ada <java>
    SMEMBERS spring:session:index:PRINCIPAL_NAME_INDEX_NAME:ada
    DEL spring:session:sessions:expires:1`,
};

/** What a server says of itself, and what Redis 7.0 did not know yet. */
const ownReplies = /^(?:hello|info|client|config)$/i;

function commandsOf(transcript: string): string[][] {
  const lines = transcript.trim().split("\n");
  return lines.map((line) =>
    line
      .trim()
      .split(" ")
      .map((word) => (word === "RELEASE" ? release : word))
      .map((word) => word.replace(/^<(.*)>$/, (_, kind) => bytes(kind))),
  );
}

function bytes(kind: string): string {
  return kind === "" ? "" : `\xac\xed\x00\xff\r\n${kind}`;
}

async function byteByByte(commands: readonly (readonly string[])[]): Promise<RedisReply[]> {
  const lone = new LoneReplica();
  lone.aheadMs = Date.now() - startWallMs;
  lone.settle();
  const { socket } = redisConnection(loneService(lone));
  for (const byte of Buffer.concat(commands.map(encodeCommand))) {
    socket.emit("data", Buffer.from([byte]));
  }
  return allReplies(Buffer.concat(socket.taken));
}

for (const [name, transcript] of Object.entries(transcripts)) {
  test(`${name} gets the same replies as in Redis`, { skip: withoutRedis() }, async (t) => {
    const redis = await RedisProcess.start();
    t.after(() => redis.close());
    const model = await RedisClient.connect(redis.socket);
    t.after(() => model.close());
    const commands = commandsOf(transcript);
    const replies = await byteByByte(commands);
    assert.equal(replies.length, commands.length);
    for (const [index, command] of commands.entries()) {
      const expected = await model.ask(...command);
      if (ownReplies.test(command[0] ?? "")) continue;
      assert.deepEqual(replies[index], expected, command.join(" "));
    }
  });
}
