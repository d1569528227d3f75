singleServerConfig:
  address: "redis://:${REDIS_PASSWORD}@127.0.0.1:6379"
  database: 0
codec: !<org.redisson.codec.SerializationCodec> {}
