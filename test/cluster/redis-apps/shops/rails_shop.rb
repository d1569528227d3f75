# Rails with Devise, whose users need no database. The argument is the port.
require "logger"
require "rails"
require "action_controller/railtie"
require "active_model"
require "devise"
require "rack/handler/puma"
require "redis-actionpack"

class Shop < Rails::Application
  config.root = __dir__
  config.eager_load = false
  config.cache_classes = true
  config.hosts.clear
  config.logger = Logger.new($stderr, level: :warn)
  config.log_level = :warn
  secrets.secret_key_base = "the same on both servers"
end

# The test puts the manual's code here.
if ENV["IDLE_SECONDS"]
  Shop.config.session_store :cookie_store, key: "_shop_session" unless Shop.config.session_store?
  Shop.config.session_options[:expire_after] = ENV["IDLE_SECONDS"].to_i.seconds
end

class User
  include ActiveModel::Model
  include ActiveModel::Validations::Callbacks
  extend Devise::Models
  attr_accessor :name
  devise

  def self.serialize_into_session(user) = [user.name]
  def self.serialize_from_session(name) = new(name: name)
end

Shop.routes.append do
  devise_for :users, skip: :all
  root to: proc { [200, {}, ["welcome"]] }
  %w[login logout put get scheme upload throw me].each { |page| match page, to: "application##{page}", via: :all }
end
Shop.initialize!

class ApplicationController < ActionController::Base
  before_action do
    current_user
    TCPSocket.open("127.0.0.1", ENV["GATE_PORT"], &:read) if params[:wait]
  end

  def login
    sign_in User.new(name: params[:user])
    me
  end

  # This is the call of Devise's own controller, with its default settings.
  def logout
    sign_out
    me
  end

  def put
    session[params[:key]] = "saved"
    me
  end

  def get = render(plain: session[params[:key]] || "missing")
  def scheme = render(plain: request.scheme)
  def upload = render(plain: request.raw_post.size)
  def throw = raise("a bug")
  def me = render(plain: current_user&.name || "nobody")
end

Rack::Handler::Puma.run(Shop, Host: "127.0.0.1", Port: ARGV[0], Silent: true)
