<Context>
  <Manager className="org.redisson.tomcat.RedissonSessionManager" configPath="${catalina.base}/redisson.yaml"
           readMode="REDIS" broadcastSessionEvents="true"/>
  <Valve className="sessioncast.LogoutValve"/>
  <JarScanner scanClassPath="false"/>
</Context>
