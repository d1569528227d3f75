/**
 * The least that Node has to do for a page. Each byte on the Unix socket is a request: a read gets a
 * byte back, and a save gets it when all peers have confirmed one sealed multicast.
 *
 *     node everyday-bare.ts PEERS PORT SOCKET
 */
import { createCipheriv, createDecipheriv, randomInt } from "node:crypto";
import { createSocket, type SocketOptions } from "node:dgram";
import { createServer, type Socket } from "node:net";

const [peers, port] = process.argv.slice(2, 4).map(Number) as [number, number];
const [group, host] = ["239.255.83.9", "127.0.0.1"];
const key = Buffer.alloc(32);
const nonce = Buffer.alloc(12);
nonce.writeUInt32BE(randomInt(2 ** 32));

function seal(plain: Buffer): Buffer {
  nonce.writeUInt32BE(nonce.readUInt32BE(8) + 1, 8);
  const cipher = createCipheriv("aes-256-gcm", key, nonce);
  const sealed = cipher.update(plain);
  cipher.final();
  return Buffer.concat([nonce, cipher.getAuthTag(), sealed]);
}

function open(datagram: Buffer): Buffer {
  const decipher = createDecipheriv("aes-256-gcm", key, datagram.subarray(0, 12));
  const plain = decipher.setAuthTag(datagram.subarray(12, 28)).update(datagram.subarray(28));
  decipher.final();
  return plain;
}

const options: SocketOptions = { type: "udp4", lookup: (name, _, done) => done(null, name, 4) };
const [own, shared] = [createSocket(options), createSocket({ ...options, reuseAddr: true })];
/** The client of each save, once for each receipt that is still to come. */
const owed = new Map<number, Socket[]>();
let [ownPort, saves] = [0, 0];

own.bind(0, host, () => {
  ownPort = own.address().port;
  own.setMulticastInterface(host);
});
shared.bind(port, group, () => shared.addMembership(group, host));
shared.on("message", (datagram, from) => {
  if (from.port !== ownPort) own.send(seal(open(datagram).subarray(0, 4)), from.port, host);
});
own.on("message", (datagram) => {
  const number = open(datagram).readUInt32BE();
  const client = owed.get(number)?.pop();
  if (owed.get(number)?.length === 0 && owed.delete(number)) client?.write("+");
});

function save(client: Socket): void {
  const delta = Buffer.alloc(120);
  delta.writeUInt32BE(++saves);
  owed.set(saves, Array(peers).fill(client));
  own.send(seal(delta), port, group);
}

createServer((client) => {
  client.on("data", (requests) => {
    for (const request of requests.toString()) {
      if (request === "s") save(client);
      else client.write("+");
    }
  });
}).listen(process.argv[4], () => process.send?.("listening"));
